"""A real API server of Kubernetes on the loopback, without nodes and controllers."""

import json
import re
import shutil
import ssl
import subprocess
from contextlib import ExitStack, contextmanager
from typing import NamedTuple
from uuid import uuid4

import httpx
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tests.support.consul import wait_for
from tests.support.dev_agent import free_ports, in_background
from tools import toolchain

API_TOKEN = str(uuid4())


class Answer(NamedTuple):
    """The object as Kubernetes would store it, or why Kubernetes refuses it; and the warnings, one in each line."""

    object: dict
    refusal: str
    warnings: str


class ApiServer:
    def __init__(self, folder):
        self.folder, self.ca_file = folder, folder / "apiserver.crt"
        self.port, self._etcd_port, self._peer_port = free_ports(3)
        self._running = ExitStack()
        (folder / "tokens").write_text(f"{API_TOKEN},tester,1,system:masters\n")
        form = serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
        (folder / "accounts.key").write_bytes(ec.generate_private_key(ec.SECP256R1()).private_bytes(*form))

    def start(self):
        etcd, folder = f"http://127.0.0.1:{self._etcd_port}", self.folder
        self._run(
            "etcd",
            *(f"--data-dir={folder}/etcd", f"--listen-peer-urls=http://127.0.0.1:{self._peer_port}"),
            *(f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}"),
        )
        self._run(
            "kube-apiserver",
            *(f"--etcd-servers={etcd}", f"--cert-dir={folder}", f"--token-auth-file={folder}/tokens"),
            *("--bind-address=127.0.0.1", f"--secure-port={self.port}", "--advertise-address=127.0.0.1"),
            *("--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16"),
            *(f"--service-account-{each}-file={folder}/accounts.key" for each in ("key", "signing-key")),
            "--service-account-issuer=https://localhost",
        )
        wait_for("the API server", self._is_ready, 180)

    @property
    def kubeconfig(self):
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.ca_file)}
        config = {
            "clusters": [{"name": "own", "cluster": cluster}],
            "users": [{"name": "own", "user": {"token": API_TOKEN}}],
            "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}],
            "current-context": "own",
        }
        (self.folder / "kubeconfig").write_text(json.dumps(config))
        return self.folder / "kubeconfig"

    def stop(self):
        self._running.close()

    def lose_data(self):
        """Start again with an empty database, whose versions are lower than those before."""
        self.stop()
        shutil.rmtree(self.folder / "etcd")
        self.start()

    def _run(self, program, *arguments):
        log = self._running.enter_context((self.folder / f"{program}.log").open("w"))
        command = [toolchain.binary(program), *arguments]
        self._running.enter_context(in_background(command, stdout=log, stderr=subprocess.STDOUT))

    def _is_ready(self):
        try:
            self.api = httpx.Client(
                base_url=f"https://127.0.0.1:{self.port}",
                verify=ssl.create_default_context(cafile=self.ca_file),
                headers={"Authorization": f"Bearer {API_TOKEN}"},
                timeout=60,
            )
            return self._running.enter_context(self.api).get("/readyz").is_success
        except (OSError, httpx.TransportError):
            return False

    def apply(self, namespace, *objects):
        """Create or change objects, and their namespace. It is None for objects that belong to no namespace."""
        if namespace:
            self.api.post("/api/v1/namespaces", json={"metadata": {"name": namespace}})
        headers = {"Content-Type": "application/apply-patch+yaml"}
        for each in objects:
            self.api.patch(f"{_path(namespace, each)}?fieldManager=test", json=each, headers=headers).raise_for_status()

    def dry_run(self, namespace, manifest):
        """Return the answer to the creation of an object, which Kubernetes does not store."""
        options = {"dryRun": "All", "fieldValidation": "Strict"}
        answer = self.api.post(_collection(namespace, manifest), json=manifest, params=options)
        # A header is a quoted string, in which a backslash escapes the next character.
        warnings = re.sub(r"\\(.)", r"\1", "\n".join(answer.headers.get_list("Warning")))
        if answer.is_success:
            return Answer(answer.json(), "", warnings)
        return Answer({}, answer.json()["message"], warnings)

    def delete(self, namespace, *objects):
        for each in objects:
            self.api.delete(_path(namespace, each)).raise_for_status()


def _collection(namespace, found):
    group = "api" if found["apiVersion"] == "v1" else "apis"
    kind = found["kind"].lower()
    plural = kind if kind == "endpoints" else re.sub("y$", "ie", re.sub("s$", "se", kind)) + "s"
    return f"/{group}/{found['apiVersion']}{f'/namespaces/{namespace}' if namespace else ''}/{plural}"


def _path(namespace, found):
    return f"{_collection(namespace, found)}/{found['metadata']['name']}"


@contextmanager
def api_server(folder):
    server = ApiServer(folder)
    try:
        server.start()
        yield server
    finally:
        server.stop()
