"""A scheduled snapshot in a real S3 server: saved, encrypted, tested, fetched, and restored in part and in full."""

import base64
import gzip
import hashlib
import io
import json
import shutil
import tarfile
from typing import Any

import pytest

from consul_cluster.basics.image_references import tag_version
from tests.full.access.s3 import DATA, stored
from tests.support.applications import instances
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster, killed
from tests.support.services import addresses, apply, endpoints
from tests.support.settings import E2E_NAMESPACE
from tools import toolchain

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
send /tmp/odd 'kv/restored/large%20value?flags=7'
rm /tmp/odd
"""
ODD_NAMES = ["a%2Fb", "a//b", "line\nbreak", "ü"]
# From 1.22.8 on, a transaction refuses these names.
if tag_version(toolchain.CONSUL_IMAGE) < (1, 22, 8):
    ODD_NAMES += ["a space at the end ", "a%20b", "../b"]


def run(consul: Consul, cron_job: str, name: str, *, succeeds: bool = True) -> str:
    """Run a CronJob now, and return its log."""
    consul.kubectl("create", "job", name, f"--from=cronjob/{cron_job}")

    def status() -> dict[str, Any]:
        return json.loads(consul.kubectl("get", "job", name, "--output=json"))["status"]

    wait_for(f"{name} to end", lambda: "succeeded" in status() or "failed" in status(), 120)
    log = consul.kubectl("logs", f"job/{name}", "--container=script")
    assert ("succeeded" in status()) is succeeds, log
    return log


def entries(consul, prefix):
    """Return the keys below a prefix, with their flags and values."""
    return {entry["key"]: entry for entry in json.loads(consul.consul("kv", "export", prefix))}


def own_tokens(consul: Consul) -> dict[str, str]:
    """Return the accessor IDs of the tokens that the stack has created, by their descriptions."""
    tokens = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return {
        token["Description"]: token["AccessorID"]
        for token in tokens
        if token["Description"].startswith("consul-cluster ")
    }


@pytest.fixture(scope="module")
def saved(stack, change, apps):
    """Run the CronJob that saves a snapshot, and then change keys. Return the saved keys and the stack's tokens.

    The snapshot lacks one of these tokens.
    """
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    wait_for("three instances", lambda: len(instances(consul, "app")) == 3)
    operations = [
        {"KV": {"Verb": "set", "Key": f"restored/{name}", "Value": "eA==", "Flags": 2**63 + 1}}
        for name in (*ODD_NAMES, "changed")
    ]
    consul.run("consul-0", "sh", "-c", WRITE_ODD, stdin=json.dumps(operations))
    keys, tokens = entries(consul, "restored/"), own_tokens(consul)
    assert len(keys) == len(operations) + 1
    consul.consul("acl", "token", "delete", "-accessor-id", tokens["consul-cluster metrics"])
    run(consul, "consul-snapshot", "first")
    consul.consul("kv", "delete", "-recurse", "restored/")
    for key in ("restored/changed", "restored/added", "elsewhere"):
        consul.consul("kv", "put", key, "new")
    return keys, tokens


@pytest.fixture(scope="module")
def file(stack, saved, tmp_path_factory):
    """Return that snapshot, fetched from the bucket."""
    file = tmp_path_factory.mktemp("fetched") / "last.snap"
    consul_cluster(stack, "fetch", stack.name, file)
    return file


def test_a_scheduled_snapshot_is_encrypted_and_tested(cluster, stack, consul, file):
    assert "KVS" in run(consul, "consul-snapshot-test", "tested")
    status = json.loads(consul_cluster(stack, "status", stack.name, "--json", check=None))
    assert status["lastSnapshot"]
    assert status["lastSnapshotTest"]
    snapshot = file.read_bytes()
    bucket = base64.b64decode(stored(cluster, f"tar -c {DATA}/backups | base64"))
    assert len(bucket) > len(snapshot)
    assert snapshot[1000:1032] not in bucket


def test_damaged_snapshots_fail_their_test(cluster, consul, file):
    stored(cluster, f"rm -r {DATA}/backups/consul/data")
    run(consul, "consul-snapshot-test", "damaged", succeeds=False)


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


def test_a_snapshot_that_consul_cannot_read_changes_nothing(stack, consul, file, tmp_path):
    unreadable = tmp_path / "unreadable.snap"
    unreadable.write_bytes(with_unknown_entry(file.read_bytes()))
    before = entries(consul, "restored/"), consul.restarts("server")
    said = consul_cluster(stack, "restore", stack.name, unreadable, "--yes", check=False)
    assert "nothing was changed" in said
    assert "panic: " in said
    assert (entries(consul, "restored/"), consul.restarts("server")) == before
    assert [*tmp_path.iterdir()] == [unreadable]


def test_keys_of_any_name_and_size_are_restored_by_their_prefix(stack, consul, saved, file):
    keys, _ = saved
    before = entries(consul, "restored/")
    restore = ("restore", stack.name, file, "--prefix", "restored/")
    assert f"{len(keys) - 1} added, 1 changed" in consul_cluster(stack, *restore, "--dry-run")
    assert entries(consul, "restored/") == before

    consul_cluster(stack, *restore, "--yes")
    assert entries(consul, "restored/") == before | keys
    assert consul.consul("kv", "get", "elsewhere") == "new\n"


def test_an_interrupted_restore_is_run_again_and_everything_returns(stack, shop, consul, saved, file, tmp_path):
    consul.consul("kv", "put", "restored/changed", "only in the backup")
    apply(shop, endpoints("api", False, True))
    wait_for("other instance", lambda: addresses(consul, "api-shop") == ["192.168.0.2:8080"])
    # As clean-up tools do.
    consul.kubectl("delete", "jobs", "--selector=app.kubernetes.io/name=consul-acl")
    # The command saves the current data beside the file.
    restore = ("restore", stack.name, shutil.copy(file, tmp_path), "--yes")
    with killed(stack, *restore):
        wait_for("the restored data", lambda: "Restored the data" in stack.update_log.read_text(), 120)

    restarts = consul.restarts("client")
    with consul.watched("client", 3) as missing:
        consul_cluster(stack, *restore)
    assert consul.restarts("client") == {client: count + 1 for client, count in restarts.items()}
    assert max(missing) <= 1
    consul.wait_healthy()
    assert (entries(consul, "restored/"), own_tokens(consul)) == saved
    assert b"only in the backup" in gzip.decompress(min(tmp_path.glob(f"{stack.name}-before-*.snap")).read_bytes())
    wait_for("three instances", lambda: len(instances(consul, "app")) == 3)
    wait_for("other instance", lambda: addresses(consul, "api-shop") == ["192.168.0.2:8080"])
