"""Pods in the service mesh, with a real Envoy, and a load on them."""

from collections import Counter
from collections.abc import Generator
from contextlib import contextmanager
from typing import Any

from tests.support.applications import account, application, instances, workload
from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, restricted_namespace, running
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes

# Each call has a connection of its own, so each asks for an instance and shakes hands.
_CALL = """
    echo $$ >/tmp/caller
    exec curl --silent --rate 20/s --max-time 10 --write-out '%{stderr}%{http_code} %{errormsg}\\n' \
        '127.0.0.1:5432/health?[1-1000000]' >/dev/null 2>/tmp/calls
"""


def prepare(cluster: LocalKubernetes) -> Consul:
    """Load Envoy's image. Return a namespace of the Pod Security level `restricted`."""
    cluster.load_image(toolchain.envoy_image())
    return restricted_namespace(cluster.kubeconfig, "mesh")


def with_mesh(settings: dict[str, Any], **intentions: list[str]) -> dict[str, Any]:
    """Return settings with which the pods of the namespace of `prepare` may join the mesh."""
    return settings | {
        "clientNamespaces": [*settings.get("clientNamespaces", []), "mesh"],
        "registerPods": True,
        "meshNamespaces": ["mesh"],
        "envoyImage": toolchain.ENVOY_IMAGE,
        "intentions": intentions,
    }


def healthy_proxies(consul: Consul, service: str) -> list[str]:
    """Return the pods of a service that get calls."""
    return sorted(each["Service"]["Meta"]["pod-name"] for each in instances(consul, f"{service}-sidecar-proxy"))


def roll_out(namespace: Consul, name: str) -> None:
    """Replace the pods of a Deployment, and wait until the old ones have ended."""
    old = [f"pod/{each['metadata']['name']}" for each in namespace.objects("pods", f"--selector=app={name}")]
    namespace.kubectl("rollout", "restart", f"deployment/{name}")
    namespace.kubectl("rollout", "status", f"deployment/{name}", timeout=300)
    namespace.kubectl("wait", "--for=delete", "--timeout=100s", *old)


@contextmanager
def caller_and_store(namespace: Consul, replicas: int = 2) -> Generator[None]:
    """Run the pod `caller`, which finds the instances of the Deployment `store` at its port 5432."""
    store = workload("Deployment", application("store", port="8080", check="/health", mesh="true"))
    store["spec"]["replicas"] = replicas
    with running(namespace, account("store"), store, account("caller"), application("caller", IDLE, mesh="store:5432")):
        namespace.kubectl("rollout", "status", "deployment/store")
        yield


@contextmanager
def no_call_fails(namespace: Consul) -> Generator[None]:
    """Let `caller` call `store` 20 times a second in the block."""

    def answers() -> Counter[str]:
        return Counter(line.strip() for line in namespace.run("caller", "cat", "/tmp/calls").split("\n")[:-1])  # noqa: S108

    namespace.run("caller", "sh", "-c", 'rm -f /tmp/calls; sh -c "$0" >/dev/null 2>&1 &', _CALL)
    try:
        wait_for("first calls", answers)
        yield
        made = answers().total()
        wait_for("last calls", lambda: answers().total() > made + 20)
    finally:
        namespace.run("caller", "sh", "-c", "kill $(cat /tmp/caller)")
    print(found := answers())
    assert found.keys() == {"200"}, found
