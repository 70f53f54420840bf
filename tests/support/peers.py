"""Two stacks that are peers, in one Kubernetes or in two."""

import json
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from tests.support.consul import Consul, wait_for
from tests.support.mesh import STORES, prepare, with_mesh
from tests.support.operations import consul_cluster
from tests.support.stack import Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

# A service outside the mesh that both sides export, and the address of its instance on each side.
SHARED = "stock"
ADDRESSES = {"east": "10.1.0.1", "west": "10.2.0.1"}
_LINK = ("198.51.100.1", "198.51.100.2")
LOAD_BALANCERS = "192.0.2.0/24"

# Consul finds a dead connection after 40 s, and pauses for up to 64 s between two attempts.
_RECONNECT_SECONDS = 200


@dataclass(frozen=True)
class Site:
    """A stack with the name of its namespace, and its Kubernetes."""

    stack: Stack
    cluster: LocalKubernetes
    peer: str

    @property
    def consul(self) -> Consul:
        return Consul(self.cluster.kubeconfig, self.stack.name, self.stack.outputs()["managementToken"])

    @property
    def apps(self) -> Consul:
        """Return the namespace of its applications."""
        return Consul(self.cluster.kubeconfig, f"{self.stack.name}-apps")

    def api(self, path: str, method: str = "GET", body: object = "") -> Any:
        curl = ("curl", "--silent", "--fail-with-body", "--header", "@-", "--request", method)
        data = ("--data", json.dumps(body)) if body else ()
        consul = self.consul
        answer = consul.run(
            "consul-0", *curl, *data, f"127.0.0.1:8500/v1/{path}", stdin=f"X-Consul-Token: {consul.token}"
        )
        return json.loads(answer or "null")

    def register(self, service: str, status: str = "passing") -> None:
        """Register an instance at the site's entry of ADDRESSES."""
        address = ADDRESSES[self.stack.name]
        instance = {"Service": {"Service": service, "Address": address}, "Check": {"Name": "up", "Status": status}}
        self.api("catalog/register", "PUT", {"Node": service, "Address": address, **instance})

    def imported(self, service: str) -> list[str]:
        """Return the addresses of the peer's healthy instances."""
        found = self.api(f"health/service/{service}?passing&peer={self.peer}")
        return sorted(each["Service"]["Address"] for each in found)

    def status(self) -> str:
        return consul_cluster(self.stack, "status", self.stack.name, check=None)

    def update(self, **changes: Any) -> None:
        self.stack.configure(self.stack.settings | changes)
        self.stack.up()

    def replace_mesh_gateways(self) -> None:
        """Restart the two mesh gateways, and wait until the old pods have ended."""
        self.consul.kubectl("rollout", "restart", "deployment/consul-mesh-gateway")
        self.consul.kubectl("rollout", "status", "deployment/consul-mesh-gateway")
        selector = "--selector=app.kubernetes.io/name=consul-mesh-gateway"
        wait_for("end of the old gateways", lambda: len(self.consul.objects("pods", selector)) == 2)


class Pair(NamedTuple):
    """`east` accepts, and `west` dials."""

    east: Site
    west: Site

    def peer(self, *options: str, check: bool = True) -> str:
        """Run `consul-cluster peer`."""
        contexts = () if self.east.cluster == self.west.cluster else ("--contexts", "east,west")
        return consul_cluster(self.east.stack, "peer", "east", "west", *contexts, *options, check=check)

    def wait_for_news(self) -> None:
        """Let the instance of SHARED fail and recover on each side, and wait until the other side has seen both."""
        for status, count in (("critical", 0), ("passing", 1)):
            for site in self:
                site.register(SHARED, status)
            wait_for(
                f"{status} instances of the peers",
                lambda count=count: all(len(site.imported(SHARED)) == count for site in self),
                _RECONNECT_SECONDS,
            )


def sites(folder: Path, east: LocalKubernetes, west: LocalKubernetes) -> Pair:
    """Return two stacks with a server, a client and a mesh each. They are not yet updated.

    Both export SHARED. `caller` in west may call the stores in east, and does so if it has none of its own.
    """
    clusters = {"east": east, "west": west}
    made: list[Site] = []
    for name, peer in (("east", "west"), ("west", "east")):
        (folder / name).mkdir()
        stack = Stack(folder / name, name, _kubeconfig(folder / name, clusters), backend=folder / "backend")
        network = clusters[peer].fleet.record.network
        addresses = [str(network.machines), str(network.pods), *([LOAD_BALANCERS] if peer == "east" else [])]
        where = {"namespace": peer} if east == west else {"addresses": addresses}
        exports = [SHARED, *STORES.values()] if name == "east" else [SHARED]
        settings = with_mesh({"environment": "development"}) | {
            "namespace": name,
            "storageNodes": ["node-1"] * 3,
            "serverReplicas": 1,
            "clientReplicas": 1,
            "clientNamespaces": [f"{name}-apps"],
            "meshNamespaces": [f"{name}-apps"],
            "peers": {peer: where | {"exports": exports}},
        }
        if name == "east":
            settings["intentions"] = {store: ["west/caller"] for store in STORES.values()}
        else:
            settings["failover"] = {store: ["east"] for store in STORES.values()}
        stack.configure(settings)
        prepare(clusters[name], f"{name}-apps")
        made.append(Site(stack, clusters[name], peer))
    return Pair(*made)


def _kubeconfig(folder: Path, clusters: dict[str, LocalKubernetes]) -> Path:
    """Write a kubeconfig with a context for each cluster. The current one has the folder's name."""
    config: dict[str, Any] = {"apiVersion": "v1", "kind": "Config", "current-context": folder.name}
    for name, cluster in clusters.items():
        own = yaml.safe_load(cluster.kubeconfig.read_text())
        own["contexts"] = [{"context": {"cluster": name, "user": name}}]
        for kind in ("clusters", "users", "contexts"):
            config.setdefault(kind, []).append(own[kind][0] | {"name": name})
    (file := folder / "kubeconfig").write_text(yaml.safe_dump(config))
    return file


def route(east: LocalKubernetes, west: LocalKubernetes) -> None:
    """Connect the control planes of two clusters. Each reaches the other's nodes and pods, but not its Services."""
    first, second = (cluster.fleet.control_plane for cluster in (east, west))
    first.run_on_network(f"ip link add route type veth peer name route netns {second.holder}".split())
    for machine, other, (own, gateway) in ((first, west, _LINK), (second, east, _LINK[::-1])):
        network = other.fleet.record.network
        targets = [network.machines, network.pods, *([LOAD_BALANCERS] if other is east else [])]
        commands = [f"address add {own}/30 dev route", "link set route up"]
        commands += [f"route add {target} via {gateway}" for target in targets]
        machine.run_on_network(["ip", "-batch", "-"], stdin="\n".join(commands) + "\n")
        machine.run(["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"])


@contextmanager
def pods_unreachable(pair: Pair) -> Generator[None]:
    """Let no connection from west begin that has the address of a pod of east as its target."""
    fleet = pair.west.cluster.fleet
    rule = f"PREROUTING -d {pair.east.cluster.fleet.record.network.pods} -p tcp --syn -j DROP"
    (node,) = map(fleet.worker, fleet.nodes)
    node.run(f"iptables -t raw -A {rule}".split())
    try:
        yield
    finally:
        node.run(f"iptables -t raw -D {rule}".split())


def kill_leaders(*hit: Site) -> None:
    """Kill the leader of each site at once, and wait until the sites are healthy again."""
    leaders = [(site, site.consul.leader(), sum(site.consul.restarts("server").values())) for site in hit]
    for site, leader, _ in leaders:
        faults.kill(site.cluster, site.stack.name, leader, "consul")
    for site, _, before in leaders:
        consul, settings = site.consul, site.stack.settings
        wait_for("restart", lambda consul=consul, before=before: sum(consul.restarts("server").values()) > before)
        consul.wait_healthy(int(settings["serverReplicas"]), int(settings["clientReplicas"]), 180)
