"""What the mesh costs: calls through two Envoys against direct calls, and what the sidecars of a pod use."""

import json
import re
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import quantiles
from typing import Any

from rich.console import Console

from consul_cluster.addons.mesh.names import ENVOY
from tests.support.applications import account, application
from tests.support.consul import Consul
from tests.support.mesh import prepare, with_mesh
from tests.support.pods import IDLE, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools import toolchain
from tools.bench.figures import Figure, seconds
from tools.bench.usage import next_usage
from tools.devcluster.local_kubernetes import LocalKubernetes

_CALLS = 20_000
_AT_ONCE = 16
_IDLE_SECONDS = 30

_TYPE = "type.googleapis.com/envoy.extensions.filters"
_ROUTE = {"match": {"prefix": "/"}, "direct_response": {"status": 200, "body": {"inline_string": "ok"}}}
_ANSWER = {
    "@type": f"{_TYPE}.network.http_connection_manager.v3.HttpConnectionManager",
    "stat_prefix": "answer",
    "http_filters": [{"name": "router", "typed_config": {"@type": f"{_TYPE}.http.router.v3.Router"}}],
    "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [_ROUTE]}]},
}


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Bring up a stack with the mesh, and call the same server with and without it, in each round."""
    mesh = prepare(cluster)
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(with_mesh(E2E_DEVELOPMENT, store=["caller"]))
    pods = [
        web_server("store", port="8080", mesh="true"),
        web_server("direct"),
        application("caller", IDLE, mesh="store:5432"),
    ]
    accounts = [account(each["metadata"]["name"]) for each in pods]
    ready = Figure("mesh: a new pod is ready")
    with stack.updated(E2E_DEVELOPMENT["namespace"]):
        console.print("mesh: new pods")
        ready.samples = [_seconds_until_ready(mesh) for _ in range(rounds)]
        with running(mesh, *accounts, *pods):
            return [ready, *_measure(mesh, rounds, console)]


def _measure(mesh: Consul, rounds: int, console: Console) -> list[Figure]:
    through, direct, against = "127.0.0.1:5432", f"{mesh.address('direct')}:8080", "a direct request"
    typical = Figure("mesh: latency, median", against, unit="ms")
    slow = Figure("mesh: latency, 99th percentile", against, unit="ms")
    fresh = Figure("mesh: latency with a new connection, median", against, unit="ms")
    rate = Figure(f"mesh: requests a second, {_AT_ONCE} at a time", "direct requests", unit="thousand")
    busy = Figure("mesh: Envoy's processor time for 1000 requests", unit="ms")
    idle = Figure("mesh: Envoy's processor time, idle", unit="ms/s")
    memory = Figure("mesh: Envoy's memory", unit="MiB")
    for number in range(rounds):
        console.print(f"mesh: {number + 1} of {rounds}")
        for address, side in ((through, "samples"), (direct, "other")):
            percentiles = _latencies(mesh, address, 2000)
            getattr(typical, side).append(percentiles[49])
            getattr(slow, side).append(percentiles[98])
            getattr(fresh, side).append(_latencies(mesh, address, 300, "--header", "Connection: close")[49])
        rate.other.append(_thousands_a_second(mesh, direct))
        before = next_usage(mesh, ENVOY)["store"]
        rate.samples.append(_thousands_a_second(mesh, through))
        after = next_usage(mesh, ENVOY)["store"]
        time.sleep(_IDLE_SECONDS)
        later = next_usage(mesh, ENVOY)["store"]
        busy.samples.append((after.seconds - before.seconds) * 1000 / (_CALLS / 1000))
        idle.samples.append(later.rate_since(after))
        memory.samples.append(later.mib)
    return [typical, slow, fresh, rate, busy, idle, memory]


def _seconds_until_ready(mesh: Consul) -> float:
    """Return the time from the creation of a pod in the mesh until it is ready."""
    with running(mesh, account("new")), ExitStack() as stack:
        return seconds(lambda: stack.enter_context(running(mesh, application("new", port="8080", mesh="store:5432"))))


def web_server(name: str, **annotations: str) -> dict[str, Any]:
    """Return a pod that answers every request at once. Envoy is the fastest web server at hand."""
    listener = {
        "address": {"socket_address": {"address": "0.0.0.0", "port_value": 8080}},  # noqa: S104 - in its pod
        "filter_chains": [{"filters": [{"name": "answer", "typed_config": _ANSWER}]}],
    }
    config = json.dumps({"static_resources": {"listeners": [listener]}})
    made = application(
        name, ["envoy", "--disable-hot-restart", "--concurrency", "1", "--config-yaml", config], **annotations
    )
    made["spec"]["containers"][0]["image"] = toolchain.ENVOY_IMAGE
    return made


def _calls(mesh: Consul, address: str, count: int, *options: str) -> list[float]:
    """Return the seconds of each call. Raise AssertionError if one fails."""
    curl = ("curl", "--no-progress-meter", "--fail", "--fail-early", "--write-out", "took=%{time_total}\n", *options)
    return [float(each) for each in re.findall(r"took=(\S+)", mesh.run("caller", *curl, f"{address}/[1-{count}]"))]


def _latencies(mesh: Consul, address: str, count: int, *options: str) -> list[float]:
    """Return the percentiles, in milliseconds, of calls that follow one another."""
    return [each * 1000 for each in quantiles(_calls(mesh, address, count, *options), n=100)]


def _thousands_a_second(mesh: Consul, address: str) -> float:
    options = ("--parallel", "--parallel-immediate", "--parallel-max", str(_AT_ONCE))
    return _CALLS / 1000 / seconds(lambda: _calls(mesh, address, _CALLS, *options))
