"""A real S3 server for the scheduled snapshots."""

from typing import Any

from cryptography import x509

from tests.support.own_ca import ca, key_usage
from tests.support.settings import E2E_NAMESPACE, RARE_SNAPSHOTS
from tools import toolchain
from tools.devcluster import loaded_images as images
from tools.devcluster.local_kubernetes import LocalKubernetes

S3, PORT, DATA = "s3", 7070, "/data"
HOST = f"{S3}.{S3}.svc"
ACCESS_KEY, SECRET_KEY = "consul", "not-a-secret"
SNAPSHOTS = RARE_SNAPSHOTS | {"snapshotUrl": f"https://{HOST}:{PORT}/backups/consul", "snapshotCredentials": S3}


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


def start_s3(cluster):
    """Start the server, and put its credentials into the stack's namespace."""
    cluster.add_image(images.RESTIC)
    cluster.add_image(images.VERSITYGW)
    root = ca("Storage CA", None, key_usage())
    names = x509.SubjectAlternativeName([x509.DNSName(HOST)])
    served = ca(HOST, root, names, constraints=None)
    cluster.kubectl.apply(s3_server(served.pem, served.key))
    credentials = f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n"
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": S3, "namespace": E2E_NAMESPACE},
        "stringData": {"credentials": credentials, "ca.pem": root.pem},
    }
    cluster.kubectl.apply([secret])
    cluster.kubectl.run("wait", "--for=condition=Ready", f"pod/{S3}", f"--namespace={S3}", "--timeout=60s")


def stored(cluster: LocalKubernetes, script: str) -> str:
    """Run a shell script beside the S3 server's files."""
    return cluster.kubectl.run("exec", f"--namespace={S3}", S3, "--container=shell", "--", "sh", "-c", script)
