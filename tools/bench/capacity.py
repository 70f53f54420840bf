"""Pods outside the mesh on the settings of Pulumi.prod.yaml, through a rolling update and the loss of a client."""

import shutil
import time
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import mean

from rich.console import Console

from consul_cluster.resources.agents.memory import NEED_METRICS
from tests.support.applications import account, application, instances, workload
from tests.support.consul import Consul, wait_for
from tests.support.mesh import prepare, with_mesh
from tests.support.pods import running
from tests.support.stack import PROJECT_DIR, Stack
from tools.bench.disturbance import Seen, disturbed
from tools.bench.figures import Figure
from tools.bench.usage import next_usage
from tools.devcluster.faults import pods_preferred, prefer_enforcers
from tools.devcluster.local_kubernetes import LocalKubernetes

_NAMESPACE = "consul"
_REAL_PODS, _PODS_AT_ONCE = 100, 10

# A sidecar looks for copies of its instance for over two minutes, and reads its configuration every five.
_SETTLE_SECONDS, _IDLE_SECONDS = 150, 300
_USAGE_SECONDS, _AWAY_SECONDS, _QUIET_SECONDS, _START_SECONDS = 15, 45, 35, 600


def real_pods(folder: Path, cluster: LocalKubernetes, _rounds: int, console: Console) -> Iterator[Figure]:
    """Measure pods outside the mesh, once."""
    pod = application("real", port="8080")
    pod["spec"]["containers"][0]["readinessProbe"] = {"httpGet": {"path": "/health", "port": 8080}, "timeoutSeconds": 2}
    load, real = f"{_REAL_PODS} pods", workload("Deployment", pod)
    with (
        production(folder, cluster) as (stack, consul, mesh),
        pods_preferred(cluster),
        running(mesh, account("real"), real),
    ):
        prefer_enforcers(cluster)
        # If all start at once, the kubelets on two cores answer no call for minutes.
        for count in range(_PODS_AT_ONCE, _REAL_PODS + 1, _PODS_AT_ONCE):
            console.print(f"{load}: start {count}")
            mesh.kubectl("scale", "deployment", "real", f"--replicas={count}")
            wait_for("pods", lambda count=count: len(instances(consul, "real")) == count, _START_SECONDS)
        console.print(f"{load}: stay idle for 8 minutes")
        yield _idle_sidecars(mesh)
        yield from sizes(consul, load)
        yield from _disturb(stack, consul, _REAL_PODS, load, console)
        # Pods that stop would leave no processor time for the destroy.
        mesh.kubectl("delete", "deployment", "real", "--cascade=foreground", timeout=_START_SECONDS)


@contextmanager
def production(folder: Path, cluster: LocalKubernetes, **settings: object) -> Generator[tuple[Stack, Consul, Consul]]:
    """Yield the stack prod with further settings, its cluster, and the namespace of the pods."""
    cluster.add_provisioner()
    folder.mkdir()
    shutil.copy(PROJECT_DIR / "Pulumi.prod.yaml", folder)
    mesh, stack = prepare(cluster), Stack(folder, "prod", kubeconfig=cluster.kubeconfig)
    stack.read_settings()
    stack.configure(with_mesh(stack.settings | settings) | {"intentions": {"*": ["*"]}})
    with stack.updated(_NAMESPACE):
        consul = Consul(cluster.kubeconfig, _NAMESPACE, stack.outputs()["managementToken"])
        yield stack, consul, mesh


def _disturb(stack: Stack, consul: Consul, count: int, load: str, console: Console) -> Iterator[Figure]:
    clients = consul.uids("client")
    for name, disturb in (("loss of a client", _lose_client), ("rolling update", roll)):
        what = f"{load}, {name}"
        console.print(what)
        with disturbed(consul, count) as seen:
            disturb(stack, consul)
            consul.wait_healthy(clients=len(clients), seconds=300)
            _settle(seen, count)
        yield Figure(f"{what}: longest absence", aim="≤ 2 s", samples=[seen.absence_seconds])
        yield Figure(f"{what}: restarted agents", aim="≤ 0", unit="", samples=[len(seen.restarted)])
        yield Figure(f"{what}: a client's most instances", unit="", samples=[seen.most_instances])
        yield Figure(f"{what}: a client's most memory", unit="MiB", samples=[seen.most_mib])
        counts = Counter(node for _, node in seen.last)
        for which, choose in (("fullest", max), ("emptiest", min)):
            found = choose(counts[client] for client in clients)
            yield Figure(f"{what}: instances of the {which} client afterwards", unit="", samples=[found])
        if (healthy := len(dict(seen.last))) < count:
            console.print(f"{what}: only {healthy} instances have come back, so no further fault follows")
            return


def _settle(seen: Seen, count: int) -> None:
    """Wait until all instances are there, and none has moved for a round of the sidecars; at most 10 minutes."""
    for _ in range(_START_SECONDS // _QUIET_SECONDS):
        before = seen.last
        time.sleep(_QUIET_SECONDS)
        if seen.last == before and len(before) == count:
            return


def _idle_sidecars(mesh: Consul) -> Figure:
    time.sleep(_SETTLE_SECONDS)
    before = next_usage(mesh, "consul-register")
    time.sleep(_IDLE_SECONDS)
    rate = mean(used.rate_since(before[pod]) for pod, used in next_usage(mesh, "consul-register").items())
    return Figure(f"{_REAL_PODS} pods: processor time of an idle sidecar", aim="≤ 1 ms/s", unit="ms/s", samples=[rate])


def sizes(consul: Consul, load: str) -> list[Figure]:
    """Return what the client and the server use that use the most."""
    before = next_usage(consul, "consul")
    time.sleep(_USAGE_SECONDS)
    after, clients = next_usage(consul, "consul"), consul.uids("client").keys()
    rates = {pod: after[pod].rate_since(before[pod]) for pod in consul.uids()}
    servers = rates.keys() - clients
    found = {
        "a client's memory": ("MiB", max(after[pod].mib for pod in clients)),
        "a client's need": ("MiB", max(_need_mib(consul, pod) for pod in clients)),
        "a client's processor time": ("ms/s", max(rates[pod] for pod in clients)),
        "a server's memory": ("MiB", max(after[pod].mib for pod in servers)),
        "a server's processor time": ("ms/s", max(rates[pod] for pod in servers)),
    }
    return [Figure(f"{load}: {what}", unit=unit, samples=[value]) for what, (unit, value) in found.items()]


def _need_mib(consul: Consul, pod: str) -> float:
    curl = ("curl", "--silent", "--fail", "--header", "@-", "127.0.0.1:8500/v1/agent/metrics?format=prometheus")
    lines = (
        line.partition(" ") for line in consul.run(pod, *curl, stdin=f"X-Consul-Token: {consul.token}").split("\n")
    )
    return sum(float(value) for name, _, value in lines if name in NEED_METRICS) / 2**20


def roll(stack: Stack, _consul: Consul) -> None:
    """Restart all agents with `pulumi up`."""
    stack.configure(stack.settings | {"logLevel": "info" if stack.settings.get("logLevel") == "warn" else "warn"})
    stack.pulumi("up", "--yes", "--skip-preview", timeout=1800)


def _lose_client(_stack: Stack, consul: Consul) -> None:
    with consul.cordoned(consul.nodes()):
        consul.kubectl("delete", "pod", "consul-client-0", "--force", "--grace-period=0")
        time.sleep(_AWAY_SECONDS)
