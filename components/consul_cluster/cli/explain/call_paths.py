"""How a pod in the mesh reaches an upstream: by its annotations or its transparent proxy, and at which port. Pure."""

from consul_cluster.addons.syncs.program.annotations import (
    MESH,
    UPSTREAMS,
    asks_for_transparent_proxy,
    listed_upstreams,
)
from consul_cluster.cli.explain.facts import Facts, Json, Upstream


def annotations_of(pod: Json) -> Json:
    """Return a pod's annotations."""
    return pod["metadata"].get("annotations", {})


def is_transparent(pod: Json) -> bool:
    """Return whether a pod asks for a transparent proxy."""
    return asks_for_transparent_proxy(annotations_of(pod).get(MESH, ""))


def addresses_of(pod: Json, service: str) -> list[str]:
    """Return where the application must call a service, if its annotations list it."""
    local, named = (listed_upstreams(annotations_of(pod).get(key, "")) for key in (MESH, UPSTREAMS))
    addresses = [f"127.0.0.1:{port}" for name, port in local if name == service and port.isdecimal()]
    addresses += [f"{host}:{port}" for host, port in named if host.partition(".")[0] == service and port.isdecimal()]
    return addresses


def transparent_step(facts: Facts, upstream: Upstream) -> tuple[str, str]:
    """Return the text and the remedy of the step that judges whether a transparent proxy recognizes an upstream."""
    name = upstream.name
    if name == facts.service:
        remedy = f"Add {name}:PORT to the annotation {MESH}, and connect to 127.0.0.1:PORT"
        return "a transparent proxy does not route to the pod's own service", remedy
    if facts.route and facts.route.is_virtual:
        return f"Envoy sends connections for the virtual IP to {name}", ""
    if not upstream.cluster_ips and not upstream.proxies and [each["Service"] for each in upstream.targets] == [name]:
        remedy = f"Check the name: it is that of the pods' ServiceAccount. Run this command for a pod of {name}"
        return f"{name} has no healthy instance in the mesh", remedy
    if not upstream.cluster_ips:
        return f"no Service with a cluster IP routes to {name}", (
            "Create a Service that selects only its pods, "
            f"with their port in the mesh. For a headless Service, use {UPSTREAMS}: "
            "docs/how-to/addons/transparent-proxy.md"
        )
    return f"Envoy sends connections for the cluster IP {', '.join(upstream.cluster_ips)} to {name}", ""


def ports_step(facts: Facts, upstream: Upstream) -> tuple[str, str] | None:
    """Return the text and the remedy of the step that judges the port of a call; None if it does not matter."""
    name, listed = upstream.name, [int(each.rpartition(":")[2]) for each in addresses_of(facts.pod, upstream.name)]
    if listed and facts.called_port not in (None, *listed, *upstream.ports[1:]):
        text = f"the pod does not list {name} with the port {facts.called_port}"
        return text, f"Connect to {' or '.join(addresses_of(facts.pod, name))}, or change the annotation"
    if len(upstream.ports) == 1 and len(listed) > 1:
        return (
            f"the pod lists {name} several times, but {name} has one port",
            f"List {name} once: docs/how-to/addons/ports.md",
        )
    if len(upstream.ports) <= 1:
        return None
    if any(each and (each.get("Permissions") or each.get("JWT")) for each in upstream.intentions.values()):
        text = f"{name} has several ports, so its intentions cannot look at HTTP"
        return text, "Use Action without Permissions and JWT, or one port: docs/how-to/addons/ports.md"
    first, *others = upstream.ports
    reached = [port for port in others if port in listed and len(listed) > 1]
    if missed := [port for port in others if port in (*listed, facts.called_port) and port not in reached]:
        remedy = f"List both in the annotation {UPSTREAMS}: {name}:{first}, {name}:{missed[0]}"
        return f"traffic to the port {missed[0]} of {name} does not reach it, because it is not the first", remedy
    return f"{name} has the ports {[*upstream.ports]}, and the pod reaches {[first, *reached]}", ""
