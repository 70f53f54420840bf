"""A real Consul with ACLs on this machine, for scripts that run in the shell of Consul's image."""

import json
import os
import signal
import socket
import ssl
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import uuid4

import httpx

from tests.support.consul import wait_for
from tests.support.image import image_path, run_in_image
from tools import toolchain

TOKEN = str(uuid4())


def free_ports(count: int) -> list[int]:
    """Return ports that the kernel gives to nobody else for a minute, but at which a server can listen.

    Each is left in the state TIME_WAIT. Otherwise another test could get it before the server has started.
    """
    ports = []
    for _ in range(count):
        with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()):
            server.accept()[0].close()
            ports.append(server.getsockname()[1])
    return ports


@dataclass(frozen=True)
class DevAgent:
    """A Consul that stands for the cluster, and a folder with what a Job's pod has."""

    api: httpx.Client
    folder: Path
    process: subprocess.Popen[bytes]

    @property
    def environment(self) -> dict[str, str]:
        return {
            "PATH": image_path(self.folder / "bin", busybox_shell=True),
            "TMPDIR": str(self.folder / "tmp"),
            "MANAGEMENT_DIR": str(self.folder / "management"),
            "CONSUL_HTTP_ADDR": str(self.api.base_url).removesuffix("/v1/"),
            "CONSUL_CACERT": str(ssl.get_default_verify_paths().cafile),
        }

    def run(self, command: list[str], environment: dict[str, str]) -> tuple[int, str]:
        """Return the exit code and the output of a command, which must leave no file and show no token."""
        code, said = run_in_image(self.folder / "bin", command, environment | self.environment)
        assert [*(self.folder / "tmp").iterdir()] == []
        assert TOKEN not in said
        return code, said


@contextmanager
def in_background(command: list[str | Path], **options: Any) -> Generator[subprocess.Popen[bytes]]:
    """Run a command during the block, and kill it with all that it has started."""
    with subprocess.Popen(command, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def dev_agent(folder: Path, grpc_port: int = -1, **stanzas: object) -> Generator[DevAgent]:
    for name in ("bin", "tmp", "management"):
        (folder / name).mkdir(parents=True)
    (folder / "management" / "token").write_text(TOKEN)
    ports = dict(zip(("http", "server", "serf_lan", "grpc_tls"), free_ports(4), strict=True))
    config = {
        "ports": ports | {"dns": -1, "grpc": grpc_port, "serf_wan": -1},
        "acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": TOKEN}},
        "disable_update_check": True,
        "performance": {"raft_multiplier": 1},
    }
    (folder / "agent.json").write_text(json.dumps(config | stanzas))
    # With -dev, Consul saves nothing, and indents its answers.
    mode = ["-server", "-bootstrap", "-bind=127.0.0.1"] if "data_dir" in stanzas else ["-dev"]
    command = [toolchain.binary("consul"), "agent", *mode, f"-config-file={folder / 'agent.json'}"]
    api = httpx.Client(base_url=f"http://127.0.0.1:{ports['http']}/v1/", headers={"X-Consul-Token": TOKEN})

    def is_ready() -> bool:
        if process.poll() is not None:
            raise RuntimeError(f"Consul has ended: {(folder / 'consul.log').read_text()[-2000:]}")
        try:
            return api.delete("config/service-intentions/none").is_success
        except httpx.TransportError:
            return False

    with (folder / "consul.log").open("w") as log, subprocess.Popen(command, stdout=log) as process, api:
        try:
            wait_for("leader", is_ready)
            yield DevAgent(api, folder, process)
        finally:
            process.kill()
