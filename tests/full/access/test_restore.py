"""A restore shows what would change, restores a part, refuses what Consul cannot read, and can be run again."""

import gzip
import hashlib
import io
import json
import tarfile
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster, killed, kubectl_wrapped
from tests.support.pods import IDLE, pod, running
from tests.support.stack import Stack


@pytest.fixture
def file(consul: Consul, stack: Stack, tmp_path: Path) -> Path:
    """Return a snapshot with the keys restored/a and restored/b = old, and then change them."""
    consul.consul("kv", "delete", "-recurse", "restored/")
    for key in ("a", "b"):
        consul.consul("kv", "put", f"restored/{key}", "old")
    file = tmp_path / "old.snap"
    consul_cluster(stack, "snapshot", stack.name, file)
    consul.consul("kv", "delete", "restored/a")
    for key in ("restored/b", "restored/c", "elsewhere"):
        consul.consul("kv", "put", key, "new")
    return file


def entries(consul: Consul, prefix: str) -> dict[str, str]:
    """Return the keys below a prefix, with their values."""
    keys = consul.consul("kv", "get", "-keys", prefix).split()
    return {key: consul.consul("kv", "get", key).strip() for key in keys}


def test_the_keys_with_a_prefix_are_restored(consul: Consul, stack: Stack, file: Path) -> None:
    said = consul_cluster(stack, "restore", stack.name, file, "--prefix", "restored/", "--dry-run")
    assert "keys: 1 added, 1 changed, 0 removed\n  + restored/a\n  ~ restored/b\n" in said
    assert entries(consul, "restored/") == {"restored/b": "new", "restored/c": "new"}

    consul_cluster(stack, "restore", stack.name, file, "--prefix", "restored/", "--yes")
    assert entries(consul, "restored/") == {"restored/a": "old", "restored/b": "old", "restored/c": "new"}
    assert entries(consul, "elsewhere") == {"elsewhere": "new"}


# Writes keys that `consul kv import` cannot write, and a value that does not fit into a transaction.
WRITE_ODD = """
set -e
send() {
    { printf 'X-Consul-Token: '; cat /consul/acl/management-token; } |
        curl --silent --fail --header @- --request PUT --data-binary "@$1" "http://127.0.0.1:8500/v1/$2"
}
cat >/tmp/odd
send /tmp/odd txn
head -c 500000 /dev/zero >/tmp/odd
send /tmp/odd 'kv/odd/large%20value?flags=7'
rm /tmp/odd
"""
LOSE_INPUT = 'case "$*" in */v1/kv/odd/large*) head -c 1000 | kubectl "$@" ;; *) kubectl "$@" ;; esac'


def test_keys_of_any_name_and_size_are_restored(consul: Consul, stack: Stack, tmp_path: Path) -> None:
    names = ["a space at the end ", "a%20b", "a//b", "../b", "line\nbreak", "ü"]
    operations = [{"KV": {"Verb": "set", "Key": f"odd/{name}", "Value": "eA==", "Flags": 2**63 + 1}} for name in names]
    consul.run("consul-0", "sh", "-c", WRITE_ODD, stdin=json.dumps(operations))
    before = consul.consul("kv", "export", "odd/")
    assert len(json.loads(before)) == len(names) + 1
    consul_cluster(stack, "snapshot", stack.name, tmp_path / "odd.snap")
    consul.consul("kv", "delete", "-recurse", "odd/")
    restore = ("restore", stack.name, tmp_path / "odd.snap", "--prefix", "odd/", "--yes")
    with kubectl_wrapped(stack, tmp_path, LOSE_INPUT):
        assert "Only 1000 of 500000 bytes have reached the pod" in consul_cluster(stack, *restore, check=False)
    assert "large value" not in consul.consul("kv", "export", "odd/")
    consul_cluster(stack, *restore)
    assert consul.consul("kv", "export", "odd/") == before
    consul.consul("kv", "delete", "-recurse", "odd/")


def with_unknown_entry(snapshot: bytes) -> bytes:
    """Return a complete snapshot with an entry that this Consul does not know, as one of Consul Enterprise has."""
    with tarfile.open(fileobj=io.BytesIO(snapshot)) as archive:
        files = {member.name: stream.read() for member in archive if (stream := archive.extractfile(member))}
    files["state.bin"] += bytes([99]) + b"\x80"
    files["meta.json"] = json.dumps(json.loads(files["meta.json"]) | {"Size": len(files["state.bin"])}).encode()
    sums = [f"{hashlib.sha256(files[name]).hexdigest()}  {name}\n" for name in ("meta.json", "state.bin")]
    files["SHA256SUMS"] = "".join(sums).encode()
    written = io.BytesIO()
    archive = tarfile.open(fileobj=written, mode="w")  # noqa: SIM115 - closing it would add more zeros than Consul accepts
    for name, content in files.items():
        member = tarfile.TarInfo(name)
        member.size = len(content)
        archive.addfile(member, io.BytesIO(content))
    return gzip.compress(written.getvalue() + bytes(2 * tarfile.BLOCKSIZE))


def test_a_snapshot_that_consul_cannot_read_changes_nothing(consul: Consul, stack: Stack, file: Path) -> None:
    unreadable = file.with_name("unreadable.snap")
    restarts = consul.restarts("server")
    for content, reason in (
        (b"no snapshot", "Error reading snapshot"),
        (with_unknown_entry(file.read_bytes()), "panic: "),
    ):
        unreadable.write_bytes(content)
        said = consul_cluster(stack, "restore", stack.name, unreadable, "--yes", check=False)
        assert "unreadable.snap cannot be restored; nothing was changed" in said
        assert reason in said
    assert entries(consul, "restored/") == {"restored/b": "new", "restored/c": "new"}
    assert consul.restarts("server") == restarts
    assert {*file.parent.iterdir()} == {file, unreadable}


@contextmanager
def demanded(consul: Consul, label: str) -> Generator[None]:
    """Let Kubernetes refuse new pods without a label, as the policy of a platform does."""
    name, message = "demanded-label", f"pods need the label {label}"
    api = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": name}}
    pods = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    rule = {"expression": f"'{label}' in object.metadata.labels", "message": message}
    policy = {"matchConstraints": {"resourceRules": [pods]}, "validations": [rule]}
    here = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": consul.namespace}}}
    binding = {"policyName": name, "validationActions": ["Deny"], "matchResources": here}
    with running(
        consul,
        {**api, "kind": "ValidatingAdmissionPolicy", "spec": policy},
        {**api, "kind": "ValidatingAdmissionPolicyBinding", "spec": binding},
    ):
        unlabelled = json.dumps(pod("unlabelled", IDLE, labels={"another": "label"}))
        attempt = ("create", "--dry-run=server", "--filename=-")
        wait_for("the policy", lambda: message in consul.kubectl(*attempt, stdin=unlabelled, check=False))
        yield


def own_tokens(consul: Consul) -> dict[str, str]:
    """Return the accessor IDs of the tokens that the stack has created, by their descriptions."""
    tokens = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return {
        token["Description"]: token["AccessorID"]
        for token in tokens
        if token["Description"].startswith("consul-cluster ")
    }


def test_a_restore_creates_tokens_without_a_job_and_as_the_platform_demands(
    consul: Consul, stack: Stack, tmp_path: Path
) -> None:
    before = own_tokens(consul)
    for role in ("server", "client"):
        consul.consul("acl", "token", "delete", "-accessor-id", before[f"consul-cluster {role}"])
    consul_cluster(stack, "snapshot", stack.name, tmp_path / "a.snap")
    # As clean-up tools do.
    consul.kubectl("delete", "jobs", "--selector=app.kubernetes.io/name=consul-acl")
    with demanded(consul, "app.kubernetes.io/instance"):
        consul_cluster(stack, "restore", stack.name, tmp_path / "a.snap", "--yes")
    assert own_tokens(consul) == before
    consul.wait_healthy()
    # The previews of other tests would list the deleted Job.
    stack.up()


def test_a_refused_pod_is_reported_before_anything_changes(consul: Consul, stack: Stack, file: Path) -> None:
    with demanded(consul, "team"):
        said = consul_cluster(stack, "restore", stack.name, file, "--yes", check=False)
    assert "nothing was changed" in said
    assert "pods need the label team" in said
    assert entries(consul, "restored/") == {"restored/b": "new", "restored/c": "new"}


def test_an_interrupted_restore_can_be_run_again(consul: Consul, stack: Stack, file: Path) -> None:
    with killed(stack, "restore", stack.name, file, "--yes"):
        wait_for("the restored data", lambda: "Restored the data" in stack.update_log.read_text(), 120)
    consul_cluster(stack, "restore", stack.name, file, "--yes")
    assert entries(consul, "restored/") == {"restored/a": "old", "restored/b": "old"}
    consul.wait_healthy()

    first = min(file.parent.glob(f"{stack.name}-before-*.snap"))
    consul_cluster(stack, "restore", stack.name, first, "--yes")
    assert entries(consul, "restored/") == {"restored/b": "new", "restored/c": "new"}
