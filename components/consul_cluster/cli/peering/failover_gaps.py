"""What is missing for the setting `failover` of one side to work. No preview can tell: it knows only one stack."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from consul_cluster.addons.catalog.names import container_name
from consul_cluster.addons.config_entries.names import ANY_SERVICE, EXPORTS, INTENTIONS
from consul_cluster.addons.gateways.names import MESH_GATEWAY, gateway_service
from consul_cluster.addons.mesh.names import MESH_LABELS, MESH_PORT
from consul_cluster.basics.identity import selector
from consul_cluster.cli.peering.sides import Side
from consul_cluster.cli.terminal import OperationError

# Print the arguments, each HOST:PORT, that accept no connection.
_UNREACHED = """for target; do
    [ "$(curl --silent --noproxy '*' --max-time 3 --output /dev/null --write-out '%{num_connects}' "$target")" != 0 ] ||
        echo "$target"
done"""


def failover_gaps(here: Side, there: Side) -> Iterator[str]:
    """Yield what keeps `there` from answering for the services that `here` fails over to it."""
    failover: Mapping[str, Any] = here.cluster.settings.get("failover", {})
    try:
        yield from _gaps(here, there, [service for service, peers in failover.items() if here.peer in peers])
    except OperationError as error:
        yield f"the failover from stack {here.stack} to stack {there.stack} is not fully checked. {error}"


def _gaps(here: Side, there: Side, services: list[str]) -> Iterator[str]:
    if not services:
        return
    exports = _exported(there)
    exported = [each for each in services if exports & {each, ANY_SERVICE}]
    for service in (each for each in services if each not in exported):
        yield f"{service} cannot fail over: add it to peers.{there.peer}.exports of stack {there.stack}"
    if not exported or not here.cluster.settings.get("meshNamespaces"):
        return
    if not there.cluster.settings.get("meshNamespaces"):
        yield f"traffic in the mesh of stack {here.stack} cannot fail over: stack {there.stack} has no meshNamespaces"
        return
    running = {*here.server.call("catalog/services"), ANY_SERVICE}
    allowed = _allowed_calls(there)
    for service in exported:
        if not there.server.call(f"health/connect/{service}"):
            yield f"traffic in the mesh cannot fail over to {service}: it has no pod in the mesh of stack {there.stack}"
        callers = {caller for caller, callee in allowed if callee in (service, ANY_SERVICE)}
        if not callers & running:
            absent = f". It allows only services that do not run there: {', '.join(sorted(callers))}" if callers else ""
            yield (
                f"stack {there.stack} denies traffic to {service} from the mesh of stack {here.stack}: add "
                f"{there.peer}/CALLER to its setting intentions.{service}{absent}"
            )
    yield from _route_gaps(here, there)


def _exported(there: Side) -> set[str]:
    """Return the services that a side exports to its peer; ANY_SERVICE stands for all."""
    exports = (each for entry in there.server.call(f"config/{EXPORTS}") for each in entry.get("Services") or ())
    return {each["Name"] for each in exports if any(one.get("Peer") == there.peer for one in each["Consumers"])}


def _allowed_calls(there: Side) -> set[tuple[str, str]]:
    """Return each caller at the peer with a service that an intention opens to it, at least for some requests."""
    return {
        (source["Name"], entry["Name"])
        for entry in there.server.call(f"config/{INTENTIONS}")
        for source in entry["Sources"]
        if source.get("Peer") == there.peer and source.get("Action") != "deny"
    }


def _route_gaps(here: Side, there: Side) -> Iterator[str]:
    """Call the peer's gateways from a pod in the mesh. Raises OperationError if there is none."""
    healthy = there.server.call(f"health/service/{gateway_service(MESH_GATEWAY)}?passing")
    public = there.cluster.settings.get("meshGatewayAddress")
    hosts = dict.fromkeys(public or each["Service"]["Address"] for each in healthy)
    way = (
        "a route to the load balancer"
        if public
        else f"a route to these pods, or meshGatewayAddress in stack {there.stack}"
    )
    gateways = [f"[{host}]:{MESH_PORT}" if ":" in host else f"{host}:{MESH_PORT}" for host in hosts]
    if not gateways:
        yield f"traffic in the mesh cannot fail over: no gateway is healthy. Run consul-cluster status {there.stack}"
        return
    for namespace in here.cluster.settings["meshNamespaces"]:
        mesh = replace(here.server, naming=replace(here.cluster.naming, namespace=namespace))
        for pod in mesh.objects("pods", selector(MESH_LABELS), "--field-selector=status.phase=Running"):
            name, container = pod["metadata"]["name"], f"--container={container_name(here.cluster.naming)}"
            if unreached := mesh.kubectl(
                "exec", name, container, "--", "sh", "-c", _UNREACHED, "sh", *gateways
            ).split():
                yield (
                    f"traffic in the mesh cannot fail over: the pod {namespace}/{name} at {pod['status']['podIP']} "
                    f"does not reach the gateways {', '.join(unreached)}. It needs {way}; its "
                    f"NetworkPolicies must allow the traffic, and peers.{there.peer} of stack {there.stack} must cover "
                    "its address"
                )
            return
    raise OperationError("No pod runs in that mesh: run the command again when one does")
