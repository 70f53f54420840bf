"""The program of the syncs as a process on this machine, with the token of its role."""

import os
import signal
import subprocess
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import mkdtemp

import httpx

from consul_cluster.addons.syncs import PROGRAM
from tests.support.add_ons import tokens_of
from tests.support.api_server import API_TOKEN
from tests.support.consul import wait_for
from tests.support.dev_agent import free_ports, in_background


@dataclass(frozen=True)
class SyncProcess:
    """`folder` has its log, and the files with its tokens."""

    folder: Path
    port: int
    process: subprocess.Popen

    @property
    def log(self):
        return (self.folder / "log").read_text()

    def get(self, path):
        return httpx.get(f"http://127.0.0.1:{self.port}{path}", timeout=30)

    def is_ready(self):
        assert self.process.poll() is None, self.log
        with suppress(httpx.TransportError):
            return self.get("/readyz").is_success
        return False

    @contextmanager
    def frozen(self):
        os.kill(self.process.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self.process.pid, signal.SIGCONT)


def new_token(agent, settings, role):
    """Return a token with the rules that the stack gives to a role."""
    agent.api.put("acl/policy", json={"Name": role, "Rules": tokens_of(settings)[role].rules})
    return agent.api.put("acl/token", json={"Policies": [{"Name": role}]}).json()["SecretID"]


@contextmanager
def sync_process(python, program, token, agent, kubernetes):
    """Run a program until the end of the block, which begins when it is ready. Its log must not have a token."""
    folder, (port,) = Path(mkdtemp(dir=agent.folder)), free_ports(1)
    (folder / "consul-token").write_text(token)
    (folder / "token").write_text(API_TOKEN)
    (folder / "ca.crt").symlink_to(kubernetes.ca_file)
    environment = program.variables | {
        "PATH": os.defpath,
        "PYTHONDONTWRITEBYTECODE": "1",
        "SYNC_NAME": program.role,
        "CONSUL_HTTP_ADDR": agent.environment["CONSUL_HTTP_ADDR"],
        "CONSUL_ADDRESS": "127.0.0.1",
        "CONSUL_CACERT": "",
        "CONSUL_HTTP_TOKEN_FILE": str(folder / "consul-token"),
        "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": str(kubernetes.port),
        "ACCOUNT_DIR": str(folder),
        "HEALTH_HOST": "127.0.0.1",
        "HEALTH_PORT": str(port),
    }
    command = [*python, *program.command[1:]]
    with (
        (folder / "log").open("w") as log,
        in_background(command, cwd=PROGRAM.parent, env=environment, stderr=log) as process,
    ):
        sync = SyncProcess(folder, port, process)
        try:
            wait_for("readiness", sync.is_ready)
            yield sync
        finally:
            print(sync.log)
    assert [word for word in (token, API_TOKEN, "Traceback") if word in sync.log] == []
