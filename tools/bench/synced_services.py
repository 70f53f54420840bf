"""How fast a change of one endpoint among 10,000 reaches the catalog, and what the pods of the sync cost."""

import json
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any

import httpx
from rich.console import Console

from tests.support.consul import Consul, ready, wait_for
from tests.support.dev_agent import in_background
from tests.support.services import endpoints, service, sync_pods
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain
from tools.bench.figures import Figure
from tools.bench.usage import next_usage
from tools.devcluster.local_kubernetes import LocalKubernetes

_NAMESPACES = [f"team-{number}" for number in range(50)]
_BUSY, _QUIET = _NAMESPACES[0], _NAMESPACES[-1]
_SERVICES, _ENDPOINTS = 4, 50
_TOTAL = len(_NAMESPACES) * _SERVICES * _ENDPOINTS

_BUSY_SECONDS = 0.2

# More than three audits.
_IDLE_SECONDS = 95

_SETTINGS = {
    "clientNamespaces": _NAMESPACES,
    "registerServices": True,
    "serviceNamespaceSuffix": True,
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
}
_METRICS = "curl --silent --fail --header @- '127.0.0.1:8500/v1/agent/metrics?format=prometheus'"
_PEAK = "cat /sys/fs/cgroup/memory.peak 2>/dev/null || cat /sys/fs/cgroup/memory/memory.max_usage_in_bytes"


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Register the Services. In each round, toggle an endpoint four times in the busy and in a quiet namespace."""
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | _SETTINGS)
    with stack.updated(E2E_NAMESPACE):
        consul = Consul(cluster.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
        with _kubernetes(consul, folder / "api.sock") as api, _services(api):
            return _figures(api, consul, rounds, console)


def _figures(api: httpx.Client, consul: Consul, rounds: int, console: Console) -> list[Figure]:
    console.print(f"{_TOTAL} endpoints: registration")
    started = time.monotonic()
    wait_for(
        "instances", lambda: sum(each["InstanceCount"] for each in consul.api("internal/ui/services")) > _TOTAL, 900
    )
    registration = time.monotonic() - started
    # The next audit verifies what was written.
    time.sleep(60)
    console.print(f"{_TOTAL} endpoints: {_IDLE_SECONDS} s without a change")
    before, written = next_usage(consul, "script"), _transactions(consul)
    if not written:
        raise AssertionError("the server has counted no transaction for the registration")
    time.sleep(_IDLE_SECONDS)
    idle, written = next_usage(consul, "script"), _transactions(consul) - written
    console.print(f"{_TOTAL} endpoints: changes")
    with _busy(api):
        toggles = [bool(number % 2) for number in range(4 * rounds)]
        delays = {each: [_delay(api, consul, each, ready=ready) for ready in toggles] for each in (_QUIET, _BUSY)}
        busy = next_usage(consul, "script")
    pods = sync_pods(consul)
    peak = max(int(consul.run(pod, "sh", "-c", _PEAK)) for pod in pods) / 2**20
    restarts = sum(pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods.values())
    console.print(f"{_TOTAL} endpoints: a new pod")
    with _busy(api):
        replacement = _replace(consul, min(pods))
    return [
        Figure("a change in a quiet namespace arrives, median", aim="≤ 2 s", samples=delays[_QUIET]),
        Figure("a change in the busy namespace arrives, median", aim="≤ 2 s", samples=delays[_BUSY]),
        Figure("the slowest change", aim="≤ 2 s", samples=[max(map(max, delays.values()))]),
        Figure("the first registration of all endpoints", samples=[registration]),
        Figure("busy: a deleted pod has a ready replacement", samples=[replacement]),
        Figure("busy: a pod's processor time", unit="ms/s", samples=[busy[pod].rate_since(idle[pod]) for pod in pods]),
        Figure(
            "idle: a pod's processor time", unit="ms/s", samples=[idle[pod].rate_since(before[pod]) for pod in pods]
        ),
        Figure("idle: transactions in Raft", aim="≤ 0", unit="", samples=[written]),
        Figure("a pod's peak memory", aim="≤ 256 MiB", unit="MiB", samples=[peak]),
        Figure("restarts of the pods", aim="≤ 0", unit="", samples=[restarts]),
    ]


@contextmanager
def _kubernetes(consul: Consul, socket: Path) -> Generator[httpx.Client]:
    """Yield a client of Kubernetes' API. A kubectl for each change would take most of the machine."""
    with (
        in_background(
            [toolchain.binary("kubectl"), "--kubeconfig", consul.kubeconfig, "proxy", "--unix-socket", socket]
        ),
        httpx.Client(transport=httpx.HTTPTransport(uds=str(socket)), base_url="http://localhost", timeout=60) as api,
    ):
        wait_for("proxy", socket.exists)
        yield api


@contextmanager
def _services(api: httpx.Client) -> Generator[None]:
    for namespace in _NAMESPACES:
        api.post("/api/v1/namespaces", json={"metadata": {"name": namespace}}).raise_for_status()
        for name in (f"app{number}" for number in range(_SERVICES)):
            made: dict[str, Any] = service(name)
            # The three kube-proxies, which share the machine, ignore headless Services.
            made["spec"]["clusterIP"] = "None"
            slices = endpoints(name, *[True] * _ENDPOINTS)
            slices["metadata"]["labels"]["service.kubernetes.io/headless"] = ""
            api.post(f"/api/v1/namespaces/{namespace}/services", json=made).raise_for_status()
            api.post(_slices(namespace), json=slices).raise_for_status()
    yield
    for namespace in _NAMESPACES:
        api.delete(f"/api/v1/namespaces/{namespace}").raise_for_status()


def _slices(namespace: str) -> str:
    return f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"


def _toggle(api: httpx.Client, namespace: str, name: str, index: int, *, ready: bool) -> None:
    patch = json.dumps([{"op": "replace", "path": f"/endpoints/{index}/conditions/ready", "value": ready}])
    headers = {"Content-Type": "application/json-patch+json"}
    api.patch(f"{_slices(namespace)}/{name}-0", content=patch, headers=headers).raise_for_status()


@contextmanager
def _busy(api: httpx.Client) -> Generator[None]:
    """Toggle one endpoint after the other in the busy namespace, except the first of each Service."""
    done = Event()

    def change() -> None:
        for number in count():
            turn, index = divmod(number // _SERVICES, _ENDPOINTS - 1)
            _toggle(api, _BUSY, f"app{number % _SERVICES}", index + 1, ready=bool(turn % 2))
            if done.wait(_BUSY_SECONDS):
                return

    with ThreadPoolExecutor() as pool:
        changing = pool.submit(change)
        try:
            yield
        finally:
            done.set()
        changing.result()


def _delay(api: httpx.Client, consul: Consul, namespace: str, *, ready: bool) -> float:
    """Return the seconds from the start of a change in Kubernetes until the catalog has it."""
    wanted = f"ServiceID==%22{namespace}.app0.192.168.0.1%22+and+Status=={'passing' if ready else 'critical'}"
    url = f"127.0.0.1:8500/v1/health/checks/app0-{namespace}?filter={wanted}&try=[1-600]"
    script = 'curl -sN --fail-early --rate 20/s --write-out "\\n" --header @- "$0" | grep -q CheckID'
    with ThreadPoolExecutor() as pool:
        arrival = pool.submit(consul.run, "consul-0", "sh", "-c", script, url, stdin=f"X-Consul-Token: {consul.token}")
        time.sleep(2)
        started = time.monotonic()
        _toggle(api, namespace, "app0", 0, ready=ready)
        arrival.result()
    return time.monotonic() - started


def _replace(consul: Consul, pod: str) -> float:
    """Delete a pod of the sync, and return the seconds until two are ready."""
    started = time.monotonic()
    consul.kubectl("delete", "pod", pod)
    wait_for("two ready pods", lambda: sum(map(ready, sync_pods(consul).values())) == 2, 300)
    return time.monotonic() - started


def _transactions(consul: Consul) -> int:
    """Return how many transactions the first server has applied. Consul itself writes other entries while idle."""
    metrics = consul.run("consul-0", "sh", "-c", _METRICS, stdin=f"X-Consul-Token: {consul.token}")
    (line,) = (line for line in metrics.splitlines() if line.startswith("consul_fsm_txn_count"))
    return int(line.split()[-1])
