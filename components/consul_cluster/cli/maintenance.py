"""`consul-cluster maint`: maintenance mode for a pod in the mesh, which has no agent for `consul maint`."""

import re
from collections.abc import Mapping
from typing import Annotated, Any
from urllib.parse import quote

import typer

from consul_cluster.cli.options import Component, Namespace, Stack
from consul_cluster.cli.recorded_clusters import cluster_of
from consul_cluster.cli.server import server_of
from consul_cluster.cli.terminal import OperationError, errors_presented
from consul_cluster.settings.kubernetes_syntax import LABEL


def maint(
    stack: Stack,
    pod: Annotated[str, typer.Argument(help="A pod in the mesh.", metavar="NAMESPACE/POD", show_default=False)],
    enable: Annotated[
        bool, typer.Option("--enable/--disable", help="Enable or disable maintenance mode.", show_default=False)
    ],
    reason: Annotated[str, typer.Option(help="What the catalog and explain show.")] = "no reason given",
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Begin or end the maintenance of a pod in the mesh. In maintenance, the pod gets no traffic."""
    place = re.fullmatch(f"({LABEL})/(?:pods?/)?(?P<name>[a-z0-9][-.a-z0-9]*)", pod.strip())
    if not place:
        raise typer.BadParameter(f"{pod!r} cannot be used; allowed: a namespace and a pod, such as shop/web-0")
    name = f"{place[1]}/{place['name']}"
    with errors_presented():
        server = server_of(stack, cluster_of(stack, component, namespace))
        own = quote(f"Type matches `^pod-` and Notes matches `^{re.escape(name)} `")
        if not (checks := server.call(f"health/state/any?filter={own}")):
            raise OperationError(
                f"The mesh has no pod {name}: run consul-cluster explain {stack} {name}. If the pod is registered at a "
                "client, use consul maint: docs/how-to/addons/workloads.md, Take a pod out"
            )
        verb = "set" if enable else "delete"
        server.call("txn", "PUT", [{"Check": {"Verb": verb, "Check": _maintenance(each, reason)}} for each in checks])
    print(f"{name} is {'in' if enable else 'not in'} maintenance")


def _maintenance(readiness: Mapping[str, Any], reason: str) -> dict[str, str]:
    """Return the check that an agent would add: EnableServiceMaintenance in Consul's agent/agent.go. Pure."""
    return {key: readiness[key] for key in ("Node", "ServiceID", "ServiceName")} | {
        "CheckID": f"_service_maintenance:{readiness['ServiceID']}",
        "Name": "Service Maintenance Mode",
        "Type": "maintenance",
        "Status": "critical",
        "Notes": reason,
    }
