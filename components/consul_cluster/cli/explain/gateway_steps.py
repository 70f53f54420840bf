"""The steps from a gateway's setting to the instances that get its calls."""

from collections.abc import Iterator, Sequence
from urllib.parse import quote

from consul_cluster.addons.catalog.names import container_name
from consul_cluster.addons.config_entries.names import value_in
from consul_cluster.addons.gateways.names import MESH_GATEWAY, TERMINATING_GATEWAY, gateway_name, gateway_service
from consul_cluster.addons.gateways.service_entries import DEFAULT_SECONDS, ServiceEntries, in_words, seconds_of
from consul_cluster.addons.mesh.names import ENVOY
from consul_cluster.addons.syncs.program.annotations import MESH
from consul_cluster.basics.identity import selector
from consul_cluster.cli.explain.facts import Json, ask_envoy, envoy_clusters, live_entries, upstream_of
from consul_cluster.cli.explain.findings import (
    Finding,
    destination_steps,
    endpoints_step,
    intention_step,
    logs,
    no_healthy_instance,
)
from consul_cluster.cli.gateway_routes import refusal, routes_of, services_of
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.pod_state import ENDING, READY, pod_state


def gateway_steps(server: Server, cluster: RecordedCluster, gateway: str, only: str | None) -> Iterator[Finding]:
    """Yield the findings for all services of a gateway, or for one. Raises OperationError if there is no gateway."""
    naming, settings, own = cluster.naming, cluster.settings, gateway_service(gateway)
    if gateway not in cluster.gateways:
        known = ", ".join(map(gateway_service, cluster.gateways))
        raise OperationError(f"The stack has no gateway {own}; it has {known or 'none'}")
    pods = server.objects("pods", selector(naming.workload_labels(gateway_name(naming, gateway))))
    pods = [pod for pod in pods if pod_state(pod) != ENDING]
    is_api = gateway not in (MESH_GATEWAY, TERMINATING_GATEWAY)
    routes = routes_of(server, own) if is_api else []
    if is_api:
        yield Finding("routes", *_routes(routes, only))
        services = [service for route in routes for service in services_of(route)]
    else:
        services = [*settings["terminatingGateway"]] if gateway == TERMINATING_GATEWAY else []
    yield Finding("pods", *_pods(server, pods))
    if only and only not in services and gateway != MESH_GATEWAY:
        yield Finding(
            "upstream",
            f"{own} has no route to {only}",
            "Add it to the gateway's setting: docs/how-to/addons/gateways.md",
        )
    clusters, entries = envoy_clusters(server, pods[0]), live_entries(server)
    # explain stops at the first fault, so those that affect only some calls come last.
    last: list[Finding] = []
    for service in [only] if only else sorted(set(services)):
        upstream = upstream_of(server, settings, own, service, clusters)
        if is_api:
            if upstream.instances and not upstream.proxies:
                remedy = f"Add the annotation {MESH} to its pods, or add it to the setting terminatingGateway"
                yield Finding("upstream", f"no healthy instance of {service} is in the mesh", remedy)
            yield Finding("intention", *intention_step(own, upstream))
        elif not upstream.instances:
            yield Finding("upstream", *no_healthy_instance(service, settings))
        yield Finding("endpoints", *endpoints_step(pods[0], upstream))
        if gateway == TERMINATING_GATEWAY and settings["terminatingGateway"][service].get("caSecret"):
            yield Finding("tls", *_verified(server, pods, service))
        rules = [rule for route in routes for rule in route.get("Rules") or () if service in services_of(rule)]
        if rules:
            yield from _router_step(service, entries)
            count = _count(server, pods, f"[.~]{service}[.]default[.].*[.]upstream_rq_timeout$")
            last.append(Finding("time-out", *timeout_step(service, rules, entries, count)))
        last += destination_steps(upstream, settings)
    yield from last


def _router_step(service: str, entries: ServiceEntries) -> Iterator[Finding]:
    if entries.needs_splitter(service):
        text = f"the gateway answers 503, because Consul misses the resolver of {service} behind its service-router"
        yield Finding("router", text, "Declare both entries in configEntries: docs/how-to/addons/gateways.md, Routers")
    elif entries.has_router(service):
        yield Finding(
            "router", f"the service-router of {service} does not apply here: docs/how-to/addons/gateways.md, Routers"
        )


def timeout_step(service: str, rules: Sequence[Json], entries: ServiceEntries, count: int) -> tuple[str, str]:
    """Return the text and the remedy for the time-outs of a service's routes. `count` requests have timed out. Pure."""
    given = [seconds_of(value_in(rule["Filters"].get("TimeoutFilter"), "RequestTimeout")) for rule in rules]
    limits, allowed = sorted({each or DEFAULT_SECONDS for each in given}), entries.timeout(service) or DEFAULT_SECONDS
    waits = " or ".join(map(in_words, limits))
    text = f"the time-out for {service} is {waits}. Requests that timed out in the running pods: {count}"
    # A short time-out that somebody has chosen is a fault only if it ends requests.
    if any((each or DEFAULT_SECONDS) < allowed and (count or not each) for each in given):
        return text, (
            f"The service's own time-out is {in_words(allowed)}. Unless a shorter one is intended, raise "
            "the route's timeoutSeconds or TimeoutFilter, and run pulumi up: docs/how-to/addons/gateways.md"
        )
    return text, ""


def _routes(routes: Sequence[Json], only: str | None) -> tuple[str, str]:
    if not routes:
        return "Consul has no route for the gateway", "Run pulumi up --refresh"
    routes = [route for route in routes if not only or only in services_of(route)]
    if refused := [reason for route in routes if (reason := refusal(route))]:
        return refused[0], "Correct the route, or the protocol of its service: docs/how-to/addons/gateways.md"
    return "Consul accepts the routes", ""


def _pods(server: Server, pods: Sequence[Json]) -> tuple[str, str]:
    if not pods:
        return "the gateway has no pod", "Read the events of its Deployment, or run pulumi up --refresh"
    for pod in (pod for pod in pods if pod_state(pod) != READY):
        name = pod["metadata"]["name"]
        text = f"{name} does not serve: {pod_state(pod)}"
        if not any("running" in each["state"] for each in pod["status"].get("initContainerStatuses", ())):
            if events := server.objects("events", f"--field-selector=involvedObject.name={name},reason=FailedMount"):
                return f"{text}. {events[-1]['message']}", "Create the Secret, or correct tlsSecret or caSecret"
            return text, f"See why: kubectl -n {server.naming.namespace} describe pod {name}"
        return text, f"Read {logs(pod, ENVOY)}, and {logs(pod, container_name(server.naming))}"
    return f"all pods are ready ({len(pods)})", ""


def _count(server: Server, pods: Sequence[Json], pattern: str) -> int:
    """Return the sum of Envoy's counters whose names match, in all pods."""
    answers = (ask_envoy(server, pod, f"stats?format=json&filter={quote(pattern)}") or {} for pod in pods)
    return sum(each.get("value", 0) for answer in answers for each in answer.get("stats", ()))


def _verified(server: Server, pods: Sequence[Json], service: str) -> tuple[str, str]:
    if failures := _count(server, pods, f"^cluster[.]{service}[.].*[.]ssl[.]fail_verify_"):
        restart = f"kubectl -n {server.naming.namespace} rollout restart deployment/"
        remedy = (
            f"Check serverName and caSecret, and then run {restart}{gateway_name(server.naming, TERMINATING_GATEWAY)}"
        )
        return f"the running pods have rejected the certificate of {service} {failures} times", remedy
    return f"the gateway has rejected no certificate of {service}", ""
