"""Compare `pulumi up` of a new cluster and a rolling update with kubectl, and time `destroy`."""

import json
import re
import secrets
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from rich.console import Console

from consul_cluster.resources.agents.stateful_sets import PRODUCTION_WATCH_SECONDS
from tests.support.consul import Consul, wait_for
from tests.support.manifests import deployed
from tests.support.settings import E2E_DEVELOPMENT, E2E_PRODUCTION
from tests.support.stack import Stack
from tools.bench.figures import Figure, seconds
from tools.devcluster.local_kubernetes import LocalKubernetes

_SERVERS = 3
_AGENTS = 6


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Create the cluster of each environment in both ways, on new volumes, and delete it, in each round."""
    environments = {"dev": E2E_DEVELOPMENT, "prod": E2E_PRODUCTION}
    return [
        figure
        for name, settings in environments.items()
        for figure in _measure(name, settings, folder / name, cluster, rounds, console)
    ]


def _measure(
    name: str, settings: dict[str, Any], folder: Path, cluster: LocalKubernetes, rounds: int, console: Console
) -> list[Figure]:
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(settings)
    consul = Consul(cluster.kubeconfig, settings["namespace"])
    applied = "kubectl apply, until all agents are alive"
    up = Figure(f"{name}: up of a new cluster, until it returns", applied)
    alive = Figure(f"{name}: up of a new cluster, until all agents are alive", applied)
    again = Figure(f"{name}: up with nothing to change", "preview of the running stack", "≤ 1.2")
    # Each restart in production includes the watch of every server, also one by kubectl.
    watch = Figure(f"{name}: the watch of three servers, a constant")
    watched = _SERVERS * PRODUCTION_WATCH_SECONDS if name == "prod" else 0
    rolled = Figure(
        f"{name}: rolling update{', without the watch' * bool(watched)}",
        "kubectl rollout restart of both StatefulSets",
        "" if watched else "≤ 1.3",
    )
    destroy = Figure(f"{name}: destroy")
    objects = Figure(f"{name}: Kubernetes objects", unit="")
    calls = Figure(f"{name}: API requests of up", "kubectl apply", unit="")
    for number in range(rounds):
        console.print(f"{name}: up {number + 1} of {rounds}")
        before = api_calls(consul)
        with until_alive(consul) as six_alive:
            up.samples.append(seconds(stack.up))
        alive.samples += six_alive
        calls.samples.append(api_calls(consul) - before)
        again.samples.append(seconds(stack.up))
        again.other.append(seconds(stack.preview))
        manifest = manifests(stack)
        objects.samples.append(len(manifest["items"]))
        rolled.samples.append(_rolling_update(stack) - watched)
        rolled.other.append(seconds(lambda: _restart_with_kubectl(consul)) - watched)
        watch.samples.append(watched)
        destroy.samples.append(_destroy(stack, consul))

        console.print(f"{name}: kubectl apply {number + 1} of {rounds}")
        before = api_calls(consul)
        with until_alive(consul) as six_alive:
            consul.kubectl("apply", "--filename", "-", stdin=json.dumps(manifest))
        up.other += six_alive
        alive.other += six_alive
        calls.other.append(api_calls(consul) - before)
        consul.kubectl("delete", "--filename", "-", "--wait", stdin=json.dumps(manifest), timeout=180)
    return [up, alive, again, rolled, *([watch] if watched else []), destroy, objects, calls]


def _rolling_update(stack: Stack) -> float:
    """Return the seconds of an update that restarts every agent."""
    with stack.configured(stack.settings | {"logLevel": "warn"}):
        return seconds(stack.up)


def _restart_with_kubectl(consul: Consul) -> None:
    """Restart the servers and then the clients, in the order of an update."""
    for name in ("consul", "consul-client"):
        consul.kubectl("rollout", "restart", "statefulset", name)
        consul.kubectl("rollout", "status", "statefulset", name, timeout=600)


def _destroy(stack: Stack, consul: Consul) -> float:
    """Return the seconds of `pulumi destroy`. Then delete what it retains."""
    stack.pulumi("state", "unprotect", "--all", "--yes")
    taken = seconds(lambda: stack.pulumi("destroy", "--yes", "--skip-preview"))
    consul.kubectl("delete", "namespace", stack.settings["namespace"], "--ignore-not-found", timeout=180)
    consul.kubectl("delete", "persistentvolumes", "--selector=app.kubernetes.io/instance=consul")
    return taken


@contextmanager
def until_alive(consul: Consul) -> Generator[list[float]]:
    """Yield a list that gets the seconds until all agents are alive, as `consul members` shows them."""
    start = time.monotonic()
    found: list[float] = []

    def watch() -> None:
        wait_for("six agents alive", lambda: len(consul.alive()) == _AGENTS, 180)
        found.append(time.monotonic() - start)

    with ThreadPoolExecutor() as pool:
        watching = pool.submit(watch)
        yield found
        watching.result()


def manifests(stack: Stack) -> dict[str, Any]:
    """Return the stack's objects as a List for kubectl, for a new cluster: with new folders for the data."""
    # Without the patch that closes the lock, which would keep kubectl from deleting them.
    declared = (item for item in deployed(stack) if item["kind"] != "Namespace" or "labels" in item["metadata"])
    items = {(item["kind"], item["metadata"]["name"]): item for item in declared}
    # With it, servers without data would wait for a leader.
    del items["ConfigMap", "consul-formed"]
    # The agents advertise the addresses that their Services had.
    for addresses in ("consul-addresses", "consul-client-addresses"):
        for file, text in items["ConfigMap", addresses]["data"].items():
            items["Service", file.removesuffix(".json")]["spec"]["clusterIP"] = json.loads(text)["advertise_addr"]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": [*items.values()]})
    return json.loads(re.sub(r"(?<=-)[0-9a-f]{8}(?=/\$\(POD_NAME\))", secrets.token_hex(4), text))


def api_calls(consul: Consul) -> int:
    """Return the number of requests that the API server has answered, including those of Kubernetes itself."""
    metrics = consul.kubectl("get", "--raw", "/metrics")
    counted = re.findall(r"^apiserver_request_total\{.*\} (\S+)$", metrics, re.MULTILINE)
    return int(sum(float(count) for count in counted))
