"""Scheduled snapshots in a real S3 server: saved, encrypted, tested, fetched and restored."""

import base64
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.own_ca import ca, key_usage
from tests.support.settings import RARE_SNAPSHOTS
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster import loaded_images as images
from tools.devcluster.local_kubernetes import LocalKubernetes

S3, PORT, DATA = "s3", 7070, "/data"
HOST = f"{S3}.{S3}.svc"
ACCESS_KEY, SECRET_KEY = "consul", "not-a-secret"
SETTINGS: dict[str, Any] = {
    "environment": "development",
    "namespace": "snapshots",
    "storageNodes": ["node-1"],
    "serverReplicas": 1,
    "clientReplicas": 0,
}
SNAPSHOTS: dict[str, Any] = RARE_SNAPSHOTS | {
    "snapshotUrl": f"https://{HOST}:{PORT}/backups/consul",
    "snapshotCredentials": S3,
    "snapshotsKept": 2,
}
VALUE = "a value that only Consul may show"


def s3_server(certificate: str, key: str) -> list[dict[str, Any]]:
    """Return an S3 server with a bucket, and beside it a shell that sees the server's files."""
    metadata = {"name": S3, "namespace": S3, "labels": {"app": S3}}
    data = {"name": "data", "mountPath": DATA}
    arguments = [f"--port=:{PORT}", "--cert=/tls/tls.crt", "--key=/tls/tls.key", "posix", DATA]
    server = {
        "name": S3,
        "image": images.VERSITYGW.reference,
        "args": arguments,
        "env": [{"name": "ROOT_ACCESS_KEY", "value": ACCESS_KEY}, {"name": "ROOT_SECRET_KEY", "value": SECRET_KEY}],
        "volumeMounts": [data, {"name": "tls", "mountPath": "/tls"}],
        "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 1},
    }
    shell = {
        "name": "shell",
        "image": toolchain.CONSUL_IMAGE,
        "command": ["sh", "-c", f"mkdir -p {DATA}/backups; trap exit TERM; sleep infinity & wait"],
        "volumeMounts": [data],
    }
    volumes: list[dict[str, Any]] = [{"name": "data", "emptyDir": {}}, {"name": "tls", "secret": {"secretName": S3}}]
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": S3}},
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "stringData": {"tls.crt": certificate, "tls.key": key},
        },
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": metadata,
            "spec": {"containers": [server, shell], "volumes": volumes},
        },
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": {"app": S3}, "ports": [{"port": PORT}]},
        },
    ]


@pytest.fixture(scope="module")
def scheduled(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield an updated stack with one server whose snapshots go to an S3 server."""
    cluster.add_image(images.RESTIC)
    cluster.add_image(images.VERSITYGW)
    root = ca("Storage CA", None, key_usage())
    names = x509.SubjectAlternativeName([x509.DNSName(HOST)])
    served = ca(HOST, root, names, constraints=None)
    cluster.kubectl.apply(s3_server(served.pem, served.key))
    stack = Stack(tmp_path_factory.mktemp("snapshots"), "snapshots", kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS)
    # Creates the namespace for the Secret.
    stack.up()
    credentials = f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n"
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": S3, "namespace": SETTINGS["namespace"]},
        "stringData": {"credentials": credentials, "ca.pem": root.pem},
    }
    cluster.kubectl.apply([secret])
    cluster.kubectl.run("wait", "--for=condition=Ready", f"pod/{S3}", f"--namespace={S3}", "--timeout=60s")
    stack.configure(SETTINGS | SNAPSHOTS)
    # Saves the first snapshot and tests it, or fails.
    stack.up()
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")
    cluster.kubectl.run("delete", "namespace", S3)


@pytest.fixture
def backed_up(scheduled: Stack) -> Consul:
    """Return the Consul cluster of the stack."""
    return Consul(scheduled.kubeconfig, SETTINGS["namespace"], scheduled.outputs()["managementToken"])


def run(consul: Consul, cron_job: str, name: str, *, succeeds: bool = True) -> str:
    """Run a CronJob now, and return its log."""
    consul.kubectl("create", "job", name, f"--from=cronjob/{cron_job}")

    def status() -> dict[str, Any]:
        return json.loads(consul.kubectl("get", "job", name, "--output=json"))["status"]

    wait_for(f"{name} to end", lambda: "succeeded" in status() or "failed" in status(), 120)
    log = consul.kubectl("logs", f"job/{name}", "--container=script")
    assert ("succeeded" in status()) is succeeds, log
    return log


def stored(cluster: LocalKubernetes, script: str) -> str:
    """Run a shell script beside the S3 server's files."""
    return cluster.kubectl.run("exec", f"--namespace={S3}", S3, "--container=shell", "--", "sh", "-c", script)


def test_a_scheduled_snapshot_can_be_restored(
    scheduled: Stack, cluster: LocalKubernetes, backed_up: Consul, tmp_path: Path
) -> None:
    for number in range(3):
        backed_up.consul("kv", "put", f"kept/{number}", VALUE)
    run(backed_up, "consul-snapshot", "first")
    assert "KVS 3" in run(backed_up, "consul-snapshot-test", "tested")
    status = json.loads(consul_cluster(scheduled, "status", scheduled.name, "--json", check=None))
    assert status["lastSnapshot"]
    assert status["lastSnapshotTest"]

    backed_up.consul("kv", "delete", "-recurse", "kept/")
    file = tmp_path / "last.snap"
    consul_cluster(scheduled, "fetch", scheduled.name, file)
    snapshot = file.read_bytes()
    bucket = base64.b64decode(stored(cluster, f"tar -c {DATA}/backups | base64"))
    assert len(bucket) > len(snapshot)
    assert snapshot[1000:1032] not in bucket
    consul_cluster(scheduled, "restore", scheduled.name, "--yes", file)
    assert backed_up.consul("kv", "get", "kept/2") == f"{VALUE}\n"


def test_another_password_and_damaged_snapshots(scheduled: Stack, cluster: LocalKubernetes, backed_up: Consul) -> None:
    scheduled.configure(scheduled.settings | {"snapshotKey": 2})
    scheduled.up()
    # The update has changed the password. Of five snapshots, the first and the last two stay; at midnight, one more.
    run(backed_up, "consul-snapshot", "second")
    assert re.search("keep [34] snapshots", run(backed_up, "consul-snapshot", "third"))
    run(backed_up, "consul-snapshot-test", "with-another-password")
    stored(cluster, f"rm -r {DATA}/backups/consul/data")
    run(backed_up, "consul-snapshot-test", "damaged", succeeds=False)
