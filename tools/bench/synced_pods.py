"""The mesh sync with 10,000 pods, which exist only in EndpointSlices and in the catalog."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
from rich.console import Console

from consul_cluster.addons.mesh.names import NODE_PREFIX
from consul_cluster.basics.naming import Naming
from tests.support.consul import Consul, wait_for
from tests.support.mesh import with_mesh
from tests.support.registrations import registrations
from tests.support.settings import E2E_NAMESPACE
from tools.bench.figures import Figure
from tools.bench.simulated_pods import identity
from tools.bench.simulation import SLICE_ENDPOINTS, simulated_slice
from tools.bench.sync_costs import Endpoint, Load, measure_sync, slices_path
from tools.devcluster.local_kubernetes import LocalKubernetes

_PODS, _SERVICES, _NAMESPACE = 10_000, 200, "mesh"
_NAMING = Naming("consul", E2E_NAMESPACE)

# A transaction has at most 128 operations, and a pod needs four.
_PODS_AT_ONCE = 25

# A call of kubectl takes longer than a transaction.
_TRANSACTIONS_AT_ONCE = 20

# The first line of its input is the token. Each further line is a transaction.
_SEND = """read -r token; cat >/tmp/bodies
for line in $(seq "$(wc -l </tmp/bodies)"); do
sed -n "${line}p" /tmp/bodies | curl -sS --fail -o /dev/null -X PUT -H @/dev/fd/3 --data-binary @- "$0" 3<<END || exit
X-Consul-Token: $token
END
done"""


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Register the pods. In each round, toggle one of them four times, while others change."""
    settings = with_mesh({"serverResources": {"requests": {"cpu": "100m"}, "limits": {"memory": "2Gi"}}})
    busy, timed = [*map(_endpoint, range(1, _PODS, 51))], {"a change": _endpoint(0)}
    load = Load("consul-mesh-sync", settings, _fill, _empty, busy, timed)
    return measure_sync(load, folder, cluster, rounds, console)


def _service(number: int) -> str:
    return f"service-{number % _SERVICES}"


def _endpoint(number: int) -> Endpoint:
    position, pod = number % SLICE_ENDPOINTS, identity(number)
    proxy = f"{_service(number)}-sidecar-proxy", f"{pod['@POD@']}-{pod['@UID@']}-sidecar-proxy"
    return Endpoint(_NAMESPACE, f"simulated-{number - position}", position, *proxy)


def _fill(api: httpx.Client, consul: Consul) -> None:
    for first in range(0, _PODS, SLICE_ENDPOINTS):
        api.post(slices_path(_NAMESPACE), json=simulated_slice(first, _NAMING)).raise_for_status()
    nodes = {identity(number)["@NODE@"] for number in range(_PODS)}
    wait_for("nodes", lambda: len(consul.api("catalog/nodes?node-meta=mesh-sync:true")) == len(nodes))
    pod = {"POD_NAME": "@POD@", "POD_UID": "@UID@", "POD_IP": "@IP@", "NODE": f"{_NAMING.of(NODE_PREFIX)}@NODE@"}
    template = json.dumps(registrations(**pod, POD_NAMESPACE=_NAMESPACE, SERVICE="@SERVICE@"))
    bodies = [
        json.dumps([each for number in range(first, first + _PODS_AT_ONCE) for each in _operations(template, number)])
        for first in range(0, _PODS, _PODS_AT_ONCE)
    ]
    for first in range(0, len(bodies), _TRANSACTIONS_AT_ONCE):
        lines = "".join(f"{line}\n" for line in (consul.token, *bodies[first : first + _TRANSACTIONS_AT_ONCE]))
        consul.run("consul-0", "sh", "-c", _SEND, "127.0.0.1:8500/v1/txn", stdin=lines)


def _operations(template: str, number: int) -> Iterator[dict[str, Any]]:
    """Yield what registers a healthy pod."""
    for placeholder, value in (identity(number) | {"@SERVICE@": _service(number)}).items():
        template = template.replace(placeholder, value)
    for body in json.loads(template):
        yield {"Service": {"Verb": "set", "Node": body["Node"], "Service": body["Service"]}}
        yield {"Check": {"Verb": "set", "Check": body["Checks"][0] | {"Node": body["Node"], "Status": "passing"}}}


def _empty(api: httpx.Client) -> None:
    api.delete(slices_path(_NAMESPACE)).raise_for_status()
