"""How fast a sync brings a change among 10,000 endpoints to the catalog, and what its pods cost."""

import json
import time
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any, NamedTuple
from urllib.parse import quote

import httpx
from rich.console import Console

from tests.support.consul import Consul, ready, wait_for
from tests.support.dev_agent import in_background
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain
from tools.bench.figures import Figure, seconds
from tools.bench.usage import next_usage
from tools.devcluster.local_kubernetes import LocalKubernetes

_BUSY_SECONDS = 0.2

# More than three audits.
_IDLE_SECONDS = 95

_MONITORING = {"monitoring": "annotations", "monitoringNamespace": "watching"}
_METRICS = "curl --silent --fail --header @- '127.0.0.1:8500/v1/agent/metrics?format=prometheus'"
_PEAK = "cat /sys/fs/cgroup/memory.peak 2>/dev/null || cat /sys/fs/cgroup/memory/memory.max_usage_in_bytes"


class Endpoint(NamedTuple):
    """An endpoint by its place in an EndpointSlice, and by its service and its instance in the catalog."""

    namespace: str
    slice_name: str
    position: int
    service: str
    instance: str


@dataclass(frozen=True)
class Load:
    """What a sync follows. `fill` creates it, and returns when the catalog has it. `empty` removes it.

    The endpoints `busy` change all the time. The changes of those in `timed` are timed, by the name of their figure.
    """

    deployment: str
    settings: Mapping[str, Any]
    fill: Callable[[httpx.Client, Consul], None]
    empty: Callable[[httpx.Client], None]
    busy: Sequence[Endpoint]
    timed: Mapping[str, Endpoint]


def measure_sync(load: Load, folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Measure a sync under this load, in a new stack."""
    console.print(f"{load.deployment}: a new stack")
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | _MONITORING | {**load.settings})
    with stack.updated(E2E_NAMESPACE):
        consul = Consul(cluster.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
        with _kubernetes(consul, stack.folder / "api.sock") as api:
            figures = _figures(load, api, consul, rounds, console)
            load.empty(api)
    return figures


def _figures(load: Load, api: httpx.Client, consul: Consul, rounds: int, console: Console) -> list[Figure]:
    console.print("The first registration")
    registration = seconds(lambda: load.fill(api, consul))
    # The next audit verifies what was written.
    time.sleep(60)
    console.print(f"{_IDLE_SECONDS} s without a change")
    before, written = next_usage(consul, "script"), _transactions(consul)
    if not written:
        raise AssertionError("the server has counted no transaction for the registration")
    time.sleep(_IDLE_SECONDS)
    idle, written = next_usage(consul, "script"), _transactions(consul) - written
    console.print("Changes")
    with _busy(api, load.busy):
        toggles = [bool(number % 2) for number in range(4 * rounds)]
        delays = {what: [_delay(api, consul, own, ready=each) for each in toggles] for what, own in load.timed.items()}
        busy = next_usage(consul, "script")
    pods = _pods(consul, load)
    peak = max(int(consul.run(pod, "sh", "-c", _PEAK)) for pod in pods) / 2**20
    restarts = sum(pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods.values())
    console.print("A new pod")
    with _busy(api, load.busy):
        replacement = seconds(lambda: _replace(consul, load, min(pods)))
    busy_rates, idle_rates = ([a[pod].rate_since(b[pod]) for pod in pods] for a, b in ((busy, idle), (idle, before)))
    return [
        *(Figure(f"{what} arrives, median", aim="≤ 1 s", samples=samples) for what, samples in delays.items()),
        Figure("the slowest change", aim="≤ 1 s", samples=[max(map(max, delays.values()))]),
        Figure("the first registration of all endpoints", samples=[registration]),
        Figure("busy: a deleted pod has a ready replacement", samples=[replacement]),
        Figure("busy: a pod's processor time", unit="ms/s", samples=busy_rates),
        Figure("idle: a pod's processor time", unit="ms/s", samples=idle_rates),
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


def slices_path(namespace: str) -> str:
    """Return the path of a namespace's EndpointSlices."""
    return f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"


def _toggle(api: httpx.Client, endpoint: Endpoint, *, ready: bool) -> None:
    """Let an endpoint be ready, or stop. The mesh sync would call one that is only unready."""
    conditions = {"ready": ready, "serving": ready, "terminating": not ready}
    patch = json.dumps([{"op": "replace", "path": f"/endpoints/{endpoint.position}/conditions", "value": conditions}])
    path, headers = slices_path(endpoint.namespace), {"Content-Type": "application/json-patch+json"}
    api.patch(f"{path}/{endpoint.slice_name}", content=patch, headers=headers).raise_for_status()


@contextmanager
def _busy(api: httpx.Client, endpoints: Sequence[Endpoint]) -> Generator[None]:
    """Toggle one endpoint after the other."""
    done = Event()

    def change() -> None:
        for number in count():
            turn, position = divmod(number, len(endpoints))
            _toggle(api, endpoints[position], ready=bool(turn % 2))
            if done.wait(_BUSY_SECONDS):
                return

    with ThreadPoolExecutor() as pool:
        changing = pool.submit(change)
        try:
            yield
        finally:
            done.set()
        changing.result()


def _delay(api: httpx.Client, consul: Consul, endpoint: Endpoint, *, ready: bool) -> float:
    """Return the seconds from the start of a change in Kubernetes until the catalog has it."""
    wanted = quote(f'ServiceID == "{endpoint.instance}" and Status == {"passing" if ready else "critical"}')
    url = f"127.0.0.1:8500/v1/health/checks/{endpoint.service}?filter={wanted}&try=[1-1200]"
    script = 'curl -sN --fail-early --rate 20/s --write-out "\\n" --header @- "$0" | grep -q CheckID'
    with ThreadPoolExecutor() as pool:
        arrival = pool.submit(consul.run, "consul-0", "sh", "-c", script, url, stdin=f"X-Consul-Token: {consul.token}")
        time.sleep(2)
        started = time.monotonic()
        _toggle(api, endpoint, ready=ready)
        arrival.result()
    return time.monotonic() - started


def _pods(consul: Consul, load: Load) -> dict[str, Any]:
    pods = consul.objects("pods", f"--selector=app.kubernetes.io/name={load.deployment}")
    return {pod["metadata"]["name"]: pod for pod in pods}


def _replace(consul: Consul, load: Load, pod: str) -> None:
    """Delete a pod of the sync, and wait until two are ready."""
    consul.kubectl("delete", "pod", pod)
    wait_for("two ready pods", lambda: sum(map(ready, _pods(consul, load).values())) == 2, 300)


def _transactions(consul: Consul) -> int:
    """Return how many transactions the first server has applied. Consul itself writes other entries while idle."""
    metrics = consul.run("consul-0", "sh", "-c", _METRICS, stdin=f"X-Consul-Token: {consul.token}")
    (line,) = (line for line in metrics.splitlines() if line.startswith("consul_fsm_txn_count"))
    return int(line.split()[-1])
