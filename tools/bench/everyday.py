"""Time what people do every day: add an intention, and look at the cluster's status."""

from pathlib import Path

from rich.console import Console

from tests.support.operations import consul_cluster
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE, REGISTERING
from tests.support.stack import Stack
from tools.bench.figures import Figure, seconds
from tools.devcluster.local_kubernetes import LocalKubernetes

_INTENTIONS = 5


def measure(folder: Path, cluster: LocalKubernetes, rounds: int, console: Console) -> list[Figure]:
    """Create a development stack with a mesh, and add one intention in each round."""
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)

    def declare(count: int) -> None:
        intentions = {f"service-{number}": ["web"] for number in range(count)}
        stack.configure(E2E_DEVELOPMENT | REGISTERING | {"meshNamespaces": ["apps"], "intentions": intentions})

    preview, update = Figure("one more intention: preview"), Figure("one more intention: update without a preview")
    status = Figure("consul-cluster status")
    declare(_INTENTIONS)
    with stack.updated(E2E_NAMESPACE):
        for number in range(1, rounds + 1):
            console.print(f"everyday: round {number} of {rounds}")
            declare(_INTENTIONS + number)
            preview.samples.append(seconds(stack.preview))
            update.samples.append(seconds(stack.up))
            status.samples.append(seconds(lambda: consul_cluster(stack, "status", stack.name)))
    return [preview, update, status]
