"""Two stacks that are peers, in one Kubernetes or in two, and a load that shows what each knows of the other."""

import json
from bisect import bisect_right
from collections.abc import Generator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from tests.support.consul import Consul, wait_for
from tests.support.mesh import STORES, with_mesh
from tests.support.operations import consul_cluster
from tests.support.outside import SERVER_ADDRESSES
from tests.support.pods import IDLE, INSIDE, pod, running
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

ADDRESSES = {"east": "10.1.0.1", "west": "10.2.0.1"}
_LINK = ("198.51.100.1", "198.51.100.2")
LOAD_BALANCERS = "192.0.2.0/24"

# Once a second, replace the only instance of `tick` by one whose ID is the time, and note which one the peer $0 has.
_TICK = """
    cd /tmp; : >written; : >seen
    api() { curl --silent --fail --insecure --max-time 2 --header @header "$@"; }
    while [ ! -e stop ]; do
        id=$(date +%s) node='"Node":{"Node":"clock","Address":"10.0.0.1"}'
        service='"Verb":"set","Node":"clock","Service":{"Service":"tick","ID":"'$id'"}'
        check='"Node":"clock","CheckID":"up","Name":"up","Status":"passing"'
        api --output /dev/null --request PUT https://consul-ui:8501/v1/txn --data '[{"Node":{"Verb":"delete",'$node'}},
            {"Node":{"Verb":"set",'$node'}},{"Service":{'$service'}},{"Check":{"Verb":"set","Check":{'$check'}}}]' &&
            echo "$id" >>written
        answer=$(api "https://consul-ui:8501/v1/health/service/tick?passing&peer=$0") &&
            echo $(date +%s) $(echo "$answer" | grep -o '"ID":"[0-9]*","Service' | tr -cd '0-9\\n') >>seen
        sleep 1
    done
    rm stop
"""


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


class Pair(NamedTuple):
    """`east` accepts, and `west` dials."""

    east: Site
    west: Site

    def peer(self, *options: str, check: bool = True) -> str:
        """Run `consul-cluster peer`."""
        contexts = () if self.east.cluster == self.west.cluster else ("--contexts", "east,west")
        return consul_cluster(self.east.stack, "peer", "east", "west", *contexts, *options, check=check)


def sites(folder: Path, east: LocalKubernetes, west: LocalKubernetes) -> Pair:
    """Return two stacks with a server and a client each, which export `web` and `tick`. They are not yet updated."""
    clusters = {"east": east, "west": west}
    made: list[Site] = []
    for name, peer in (("east", "west"), ("west", "east")):
        (folder / name).mkdir()
        stack = Stack(folder / name, name, _kubeconfig(folder / name, clusters), backend=folder / "backend")
        network = clusters[peer].fleet.record.network
        addresses = [str(network.machines), str(network.pods), *([LOAD_BALANCERS] if peer == "east" else [])]
        where = {"namespace": peer} if east == west else {"addresses": addresses}
        settings = {
            "environment": "development",
            "namespace": name,
            "storageNodes": ["node-1"] * 3,
            "serverReplicas": 1,
            "clientReplicas": 1,
            "clientNamespaces": [f"{name}-apps"],
            "peers": {peer: where | {"exports": ["web", "tick"]}},
        }
        balanced = {"serverAddresses": SERVER_ADDRESSES} if east != west and name == "east" else {}
        stack.configure(settings | balanced)
        made.append(Site(stack, clusters[name], peer))
    return Pair(*made)


def add_meshes(pair: Pair) -> None:
    """Change the settings: `caller` in west may call the stores in east, and does so if it has none of its own."""
    for site in pair:
        meshed = with_mesh(site.stack.settings) | {key: [site.apps.namespace] for key in _NAMESPACES}
        if site is pair.east:
            exported = meshed["peers"]["west"] | {"exports": ["web", "tick", *STORES.values()]}
            meshed |= {"peers": {"west": exported}, "intentions": {store: ["west/caller"] for store in STORES.values()}}
        else:
            meshed["failover"] = {store: ["east"] for store in STORES.values()}
        site.stack.configure(meshed)


_NAMESPACES = ("clientNamespaces", "meshNamespaces")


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


def servers_blocked(pair: Pair) -> AbstractContextManager[None]:
    """Cut the connection of the peering, which west's only server has opened."""
    return blocked(pair.west.consul, "consul-0", pair.west.cluster, 8503)


@contextmanager
def blocked(namespace: Consul, name: str, cluster: LocalKubernetes, port: int) -> Generator[None]:
    """Drop the packets of a pod's connections to a port, at its node."""
    fleet, address = cluster.fleet, namespace.address(name)
    host = namespace.node(name)
    (node,) = (fleet.worker(each) for each in fleet.nodes if each.name == host)
    rules = [f"PREROUTING -p tcp {way} {port} -j DROP" for way in (f"-s {address} --dport", f"-d {address} --sport")]
    for rule in rules:
        node.run(f"iptables -t raw -A {rule}".split())
    try:
        yield
    finally:
        for rule in rules:
            node.run(f"iptables -t raw -D {rule}".split())


@contextmanager
def clocks(pair: Pair) -> Generator[None]:
    """Run the pods for `ticking`, each with a token that no rotation replaces."""
    with ExitStack() as stack:
        for site in pair:
            token = site.api("acl/token", "PUT", {"Policies": [{"Name": "global-management"}]})["SecretID"]
            stack.enter_context(running(site.consul, pod("clock", IDLE, labels=INSIDE)))
            site.consul.run("clock", "sh", "-c", "cat >/tmp/header", stdin=f"X-Consul-Token: {token}")
        yield


@dataclass
class Lag:
    """What one side has reported of the other, in seconds.

    `gap` is the longest time without news. `stale` is how long an instance was reported after its end.
    """

    gap: int = 0
    stale: int = 0


@contextmanager
def ticking(pair: Pair, seconds: float = 200) -> Generator[dict[str, Lag]]:
    """Change an instance on each side every second. Each must have the other's news before and after the block.

    At the end, the result has the lag of each side.
    """

    def lines(site: Site, file: str) -> list[list[str]]:
        return [line.split() for line in clock[site.peer].run("clock", "cat", f"/tmp/{file}").split("\n")[:-1]]  # noqa: S108

    def has_news(site: Site, since: int) -> bool:
        last = lines(site, "seen")[-1:]
        assert any(len(ids) == 1 and int(ids[0]) > since for _, *ids in last), f"time and instances: {last}"
        return True

    def wait_for_news() -> None:
        since = int(clock["east"].run("clock", "date", "+%s"))
        for site in pair:
            wait_for(f"news of {site.peer}", lambda site=site: has_news(site, since), seconds)

    clock = {site.peer: Consul(site.cluster.kubeconfig, site.stack.name) for site in pair}
    lags: dict[str, Lag] = {}
    for peer, consul in clock.items():
        consul.run("clock", "sh", "-c", 'sh -c "$0" "$1" >/dev/null 2>&1 &', _TICK, peer)
    try:
        wait_for_news()
        began = int(clock["east"].run("clock", "date", "+%s"))
        yield lags
        wait_for_news()
    finally:
        for consul in clock.values():
            consul.run("clock", "sh", "-c", "touch /tmp/stop; while [ -e /tmp/stop ]; do sleep 0.2; done")
    for site, other in (pair, pair[::-1]):
        seen = [[*map(int, line)] for line in lines(site, "seen") if int(line[0]) >= began]
        lags[site.stack.name] = _lag(seen, [int(time) for (time,) in lines(other, "written")], began)
    print(lags)


def _lag(seen: list[list[int]], written: list[int], began: int) -> Lag:
    lag, newest = Lag(), began
    starts = {instance: instance for instance in written}
    for time, *instances in seen:
        lag.gap = max(lag.gap, time - newest)
        newest = max([newest, *instances])
        for instance in instances:
            # A write that timed out counts from its first report: a frozen leader passes it on when it thaws.
            start = starts.setdefault(instance, time)
            if (successor := bisect_right(written, start)) < len(written):
                lag.stale = max(lag.stale, time - written[successor])
    return lag
