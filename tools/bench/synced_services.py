"""How fast a change of one endpoint among 1,000 reaches the catalog, and what the pod that registers them costs."""

import time
from pathlib import Path

from rich.console import Console

from tests.support.consul import Consul, wait_for
from tests.support.pods import restricted_namespace, running
from tests.support.services import addresses, apply, endpoints, service
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools.bench.figures import Figure
from tools.bench.usage import next_usage
from tools.devcluster.local_kubernetes import LocalKubernetes

_SLICES, _ENDPOINTS = 10, 100

# Three rounds of the pod.
_IDLE_SECONDS = 95

_SETTINGS = {
    "clientNamespaces": ["shop"],
    "registerServices": True,
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
}
_CHANGED = "health/checks/many?filter=ServiceID==%22shop.many.192.168.0.1%22"
_METRICS = "curl --silent --fail --header @- '127.0.0.1:8500/v1/agent/metrics?format=prometheus'"


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Register a Service, and turn the readiness of one endpoint four times in each round."""
    shop, what = restricted_namespace(cluster.kubeconfig, "shop"), f"{_SLICES * _ENDPOINTS} endpoints"
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | _SETTINGS)
    slices = [endpoints("many", *[True] * _ENDPOINTS, part=part) for part in range(_SLICES)]
    with stack.updated(E2E_NAMESPACE), running(shop, service("many"), *slices):
        consul = Consul(cluster.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
        wait_for("instances", lambda: len(addresses(consul, "many")) == _SLICES * _ENDPOINTS)
        console.print(f"{what}: changes")
        delays = [_delay(shop, consul, ready=bool(number % 2)) for number in range(4 * rounds)]
        console.print(f"{what}: {_IDLE_SECONDS} s without a change")
        before, written = next_usage(consul, "script"), _transactions(consul)
        if written < len(delays):
            raise AssertionError(f"the server has counted {written} transactions for {len(delays)} changes")
        time.sleep(_IDLE_SECONDS)
        after = next_usage(consul, "script")
        (pod,) = (name for name in after if name.startswith("consul-sync"))
        return [
            Figure(f"{what}: a change arrives, median", aim="≤ 2 s", samples=delays),
            Figure(f"{what}: a change arrives, slowest", aim="≤ 2 s", samples=[max(delays)]),
            Figure(
                f"{what}: idle, transactions in Raft", aim="≤ 0", unit="", samples=[_transactions(consul) - written]
            ),
            Figure(
                f"{what}: idle, the pod's processor time", unit="ms/s", samples=[after[pod].rate_since(before[pod])]
            ),
        ]


def _delay(shop: Consul, consul: Consul, *, ready: bool) -> float:
    """Return the seconds from the start of `kubectl apply` until the catalog has the change."""
    time.sleep(2)
    index = max(each["ModifyIndex"] for each in consul.api("health/node/consul-sync"))
    query, wanted = f"{_CHANGED}&index={index}&wait=30s", "passing" if ready else "critical"
    started = time.monotonic()
    apply(shop, endpoints("many", ready, *[True] * (_ENDPOINTS - 1)))
    wait_for("change", lambda: consul.api(query)[0]["Status"] == wanted)
    return time.monotonic() - started


def _transactions(consul: Consul) -> int:
    """Return how many transactions the first server has applied. Consul itself writes other entries while idle."""
    metrics = consul.run("consul-0", "sh", "-c", _METRICS, stdin=f"X-Consul-Token: {consul.token}")
    (line,) = (line for line in metrics.splitlines() if line.startswith("consul_fsm_txn_count"))
    return int(line.split()[-1])
