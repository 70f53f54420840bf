"""The steps from a Service's annotation to its instances in the catalog, and where its transparent calls go."""

from collections.abc import Iterator, Sequence
from urllib.parse import quote

from consul_cluster.addons.catalog.names import PROBLEMS_FILE, SYNC
from consul_cluster.addons.syncs.program.annotations import SERVICE, asks_for_registration
from consul_cluster.addons.syncs.program.kubernetes import Name
from consul_cluster.addons.syncs.program.mesh.cluster_ips import destinations
from consul_cluster.addons.syncs.program.mesh.differences import is_called
from consul_cluster.cli.explain.facts import Json
from consul_cluster.cli.explain.findings import Finding, name_step
from consul_cluster.cli.explain.transparent_calls import mesh_state, service_route
from consul_cluster.cli.merged_names import namespaces_of
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError


def service_steps(server: Server, settings: Json, namespace: str, name: str) -> Iterator[Finding]:
    """Yield the findings. A step may rely on those before it. Raises OperationError if there is no such Service."""
    if not (found := server.find("service", name, namespace)):
        raise OperationError(f"There is no Service {namespace}/{name}. List them: kubectl -n {namespace} get services")
    in_mesh = namespace in settings.get("meshNamespaces", ()) and _mesh_step(server, settings, Name(namespace, name))
    if in_mesh and not asks_for_registration({**found}):
        yield in_mesh
        return
    yield Finding("annotation", *_annotation(found))
    yield Finding("sync", *_sync(server, settings, namespace, name))
    own = quote(f'ServiceID matches "^{namespace}[.]{name}[.]"')
    checks = server.call(f"health/node/{server.naming.of(SYNC)}?stale&filter={own}")
    yield Finding("instances", *_instances(checks, namespace, name))
    service = checks[0]["ServiceName"]
    yield from name_step(service, namespaces_of(server, service), settings)
    if in_mesh:
        yield in_mesh


def _mesh_step(server: Server, settings: Json, name: Name) -> Finding | None:
    """Return what happens to transparent calls; None if the Service has pods that get no such calls."""
    state = mesh_state(server, settings)
    if name not in state.services:
        return None
    is_empty = state.services[name].cluster_ips and not state.endpoints_of[name]
    if not (is_empty or is_called(name, destinations(state).get(name, ""), state)):
        return None
    route = service_route(state, name)
    return Finding("mesh", route.text, route.remedy)


def service_problems(server: Server) -> dict[str, str]:
    """Return why Services cannot be registered, by NAMESPACE/NAME. Raises OperationError if no pod runs."""
    said = server.kubectl("exec", f"deployment/{server.naming.of(SYNC)}", "--", "cat", PROBLEMS_FILE)
    return dict(line.split(": ", 1) for line in said.splitlines())


def _annotation(service: Json) -> tuple[str, str]:
    if not asks_for_registration({**service}):
        return "the Service does not ask for a registration", f'Give it the annotation {SERVICE}: "true"'
    return f"{SERVICE} = {service['metadata']['annotations'][SERVICE].strip()}", ""


def sync_obstacle(
    server: Server, settings: Json, namespace: str, sync: str, *, switch: str, listed_in: str
) -> tuple[str, str] | None:
    """Return why a sync does not follow a namespace, and what to do. `switch` and `listed_in` name its settings."""
    if not settings.get(switch):
        return f"{switch} is false", "Set it, and run pulumi up"
    if namespace not in settings[listed_in]:
        return f"the namespace {namespace} is not in {listed_in}", "Add it, and run pulumi up"
    if not server.kubectl("get", sync, "--output=jsonpath={.status.readyReplicas}"):
        return f"{sync} is not ready", f"Read its log: kubectl -n {server.naming.namespace} logs {sync}"
    return None


def _sync(server: Server, settings: Json, namespace: str, name: str) -> tuple[str, str]:
    sync = f"deployment/{server.naming.of(SYNC)}"
    obstacle = sync_obstacle(server, settings, namespace, sync, switch="registerServices", listed_in="clientNamespaces")
    if obstacle:
        return obstacle
    if problem := service_problems(server).get(f"{namespace}/{name}"):
        return (
            problem,
            "Correct the Service: docs/how-to/addons/services.md. Until then, Consul does not follow its endpoints",
        )
    return f"{sync} follows the Service", ""


def _instances(checks: Sequence[Json], namespace: str, name: str) -> tuple[str, str]:
    slices = f"kubectl -n {namespace} get endpointslices --selector kubernetes.io/service-name={name}"
    if not checks:
        return "the catalog has none", f"Check the selector and the ports, or the load balancer's address: {slices}"
    healthy = sum(check["Status"] == "passing" for check in checks)
    text = f"{healthy} of the {len(checks)} instances of {checks[0]['ServiceName']} in {namespace} are healthy"
    return text, "" if healthy else f"Make a pod of the Service ready: {slices}"
