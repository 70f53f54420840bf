"""What is outside Kubernetes: a load balancer, and a machine with a Consul agent."""

import json
import shutil
import threading
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import cycle
from pathlib import Path
from typing import Any

from tests.support.consul import Consul, wait_for
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.devcluster.machine import Machine, Part

SERVER_ADDRESSES = ["192.0.2.1", "192.0.2.2", "192.0.2.3"]
GATEWAY_ADDRESS = "192.0.2.4"

AGENT = "vm-1"
_FOLDER = "/var/lib/consul"


@contextmanager
def load_balancer(cluster: LocalKubernetes, namespace: str) -> Generator[None]:
    """Assign to each Service of type LoadBalancer the address that it asks for, as the controller of a cloud does.

    Calls from outside to the address of server N reach node-N+1, on which it runs.
    """
    for address, node in zip([*SERVER_ADDRESSES, GATEWAY_ADDRESS], cycle(cluster.fleet.nodes)):
        cluster.fleet.control_plane.run_on_network(["ip", "route", "replace", address, "via", str(node.address)])
    consul, done = Consul(cluster.kubeconfig, namespace), threading.Event()

    def assign() -> None:
        while not done.wait(5):
            for service in consul.objects("services"):
                wanted = service["spec"].get("loadBalancerIP")
                if wanted and not service["status"]["loadBalancer"]:
                    status = {"status": {"loadBalancer": {"ingress": [{"ip": wanted}]}}}
                    name = service["metadata"]["name"]
                    consul.kubectl("patch", "service", name, "--subresource=status", f"--patch={json.dumps(status)}")

    thread = threading.Thread(target=assign)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@dataclass(frozen=True)
class Outside:
    """The control plane's machine: outside the pods' network, but with routes to them, like a machine in a cloud."""

    cluster: LocalKubernetes

    @property
    def _machine(self) -> Machine:
        return self.cluster.fleet.control_plane

    @property
    def _folder(self) -> Path:
        """Return where the machine's _FOLDER is on this machine."""
        return self._machine.disk / _FOLDER.removeprefix("/")

    @property
    def address(self) -> str:
        """Return the machine's address."""
        return str(self.cluster.fleet.record.network.control_plane)

    @contextmanager
    def agent(self, outputs: dict[str, Any]) -> Generator[None]:
        """Run the agent AGENT with its files from a stack's outputs, until the end of the block."""
        self._folder.mkdir()
        (self._folder / "agent.json").write_text(outputs["outsideAgents"][AGENT])
        (self._folder / "ca.pem").write_text(outputs["caCertificate"])
        # The files of this machine's own /etc and /opt stay as they are.
        paths = {"data_dir": f"{_FOLDER}/data", "tls": {"defaults": {"ca_file": f"{_FOLDER}/ca.pem"}}}
        (self._folder / "paths.json").write_text(json.dumps(paths))
        files = [f"-config-file={_FOLDER}/{name}.json" for name in ("agent", "paths")]
        part = Part("outside-agent", [str(toolchain.binary("consul")), "agent", *files])
        self._machine.keep_running(part)
        try:
            yield
        finally:
            (self._machine.cgroup / part.name).kill()
            shutil.rmtree(self._folder)

    def register(self, service: str, token: str) -> None:
        """Register a service with the agent."""
        file = self._folder / "token"
        file.write_text(token)
        register = ["services", "register", f"-name={service}", f"-token-file={file}"]
        wait_for("registration", lambda: self._machine.run_on_network([str(toolchain.binary("consul")), *register]))
