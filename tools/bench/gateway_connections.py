"""What 5,000 open HTTPS requests cost in one pod of an API gateway, and in the Envoy of the service behind it."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from rich.console import Console

from consul_cluster.addons.mesh.names import ENVOY
from tests.support.applications import account, application
from tests.support.consul import Consul, wait_for
from tests.support.gateways import echo, tls_secret
from tests.support.mesh import CURL, prepare, with_mesh
from tests.support.pods import IDLE, running
from tests.support.services import apply
from tests.support.stack import Stack
from tools.bench.figures import Figure
from tools.bench.usage import next_usage
from tools.devcluster.local_kubernetes import LocalKubernetes

_NAMESPACE = "connections"
_GATEWAY = "consul-public-gateway"
_REQUESTS = 5000
_OPENING_SECONDS = 80

# 100 times 50 requests that take 130 s, each with a connection of its own. Two cores make all handshakes, so the
# requests begin slowly.
_CROWD = """
for _ in $(seq 100); do
    curl -sk --no-progress-meter --http1.1 --parallel --parallel-immediate --max-time 160 \
        --write-out '%{http_code}\\n' $(yes "https://$0/130" | head -n 50) &
    sleep 0.8
done
wait
"""

_WEB = {
    "Kind": "service-defaults",
    "Name": "web",
    "Protocol": "http",
    "LocalRequestTimeoutMs": 3600000,
    "MaxInboundConnections": 5120,
}
_RESOURCES = {"requests": {"cpu": "250m", "memory": "256Mi"}, "limits": {"cpu": 2, "memory": "512Mi"}}
_SETTINGS: dict[str, Any] = {
    "environment": "development",
    "storageNodes": ["node-1", "node-2", "node-3"],
    "namespace": _NAMESPACE,
    "createNamespace": False,
    "apiGateways": {"public": {"listeners": [{"port": 443, "routes": [{"service": "web"}], "tlsSecret": "door"}]}},
    "gatewayPods": {"public": {"replicas": 1, "resources": _RESOURCES}},
    "envoyResources": {"limits": {"memory": "512Mi"}, "requests": {"memory": "48Mi"}},
}


def measure(folder: Path, cluster: LocalKubernetes, _rounds: int, console: Console) -> list[Figure]:
    """Bring up a stack with an API gateway, and hold the requests open once: Envoy keeps the memory of a round."""
    mesh, own = prepare(cluster), Consul(cluster.kubeconfig, _NAMESPACE)
    own.kubectl("create", "namespace", _NAMESPACE)
    apply(own, tls_secret("door", "door.test"))
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(with_mesh(_SETTINGS, _WEB))
    pods = (echo("web", "web", port="8080", mesh="true"), application("caller", IDLE))
    with stack.updated(_NAMESPACE), running(mesh, account("web"), account("caller"), *pods):
        console.print(f"connections: {_REQUESTS} requests")
        return _measure(own, mesh)


def _measure(own: Consul, mesh: Consul) -> list[Figure]:
    (gateway,) = own.objects("pods", f"--selector=app.kubernetes.io/name={_GATEWAY}")
    name, address = gateway["metadata"]["name"], gateway["status"]["podIP"]
    wait_for("answer", lambda: not mesh.run("caller", *CURL, "--insecure", "--fail", f"https://{address}"))
    with ThreadPoolExecutor() as pool:
        crowd = pool.submit(mesh.kubectl, "exec", "caller", "--", "sh", "-c", _CROWD, address, timeout=300)
        time.sleep(_OPENING_SECONDS)
        wait_for(f"{_REQUESTS} open requests", lambda: _open_requests(mesh) == _REQUESTS)
        front, back = next_usage(own, ENVOY)[name].mib, next_usage(mesh, ENVOY)["web"].mib
        failed = _REQUESTS - crowd.result().split().count("200")
    what = f"{_REQUESTS} open HTTPS requests"
    return [
        Figure(f"{what}: the gateway's Envoy", unit="MiB", samples=[front]),
        Figure(f"{what}: the service's Envoy", unit="MiB", samples=[back]),
        Figure(f"{what}: those that fail", aim="≤ 0", unit="", samples=[failed]),
    ]


def _open_requests(mesh: Consul) -> int:
    """Return how many requests the Envoy of `web` has passed to its application, which has not answered them yet."""
    ask = ("curl", "--silent", "--unix-socket", "admin.sock", "envoy/stats?filter=local_app.upstream_rq_active$")
    (web,) = mesh.objects("pods", "--selector=app=web")
    sidecar = f"--container={web['spec']['initContainers'][0]['name']}"
    return int(mesh.kubectl("exec", "web", sidecar, "--", *ask).split()[-1])
