"""Ask Kubernetes, Consul and a pod's Envoy what they know about the pod."""

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import quote

from consul_cluster.addons.catalog.names import RUN_DIR, container_name
from consul_cluster.addons.config_entries.names import INTENTIONS, PROXY_DEFAULTS, SERVICE_KINDS
from consul_cluster.addons.gateways.gateway_warnings import wrong_host
from consul_cluster.addons.gateways.service_entries import ServiceEntries
from consul_cluster.addons.mesh.names import ENVOY, OPEN_PORT_NAMES
from consul_cluster.addons.team_rules.team_services import TEAM_MARK, sole_owners
from consul_cluster.cli.merged_names import namespaces_of
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError

Json = Mapping[str, Any]

_CURL_ENVOY = ("curl", "--silent", "--fail", "--max-time", "10", "--unix-socket", f"{RUN_DIR}/admin.sock")


class Route(NamedTuple):
    """Where a transparent proxy sends the calls for a host. It has failed if there is a `remedy`.

    `service` is empty outside the mesh. With `is_direct`, the calls reach its pods without Envoy, and with `is_virtual`
    they need no Service. `port` is the called one, unless it is a Service's.
    """

    service: str
    text: str
    remedy: str = ""
    port: int | None = None
    is_direct: bool = False
    is_virtual: bool = False


@dataclass(frozen=True)
class Upstream:
    """A service that the pod calls.

    `targets` are where Consul sends its calls, after routers, splitters and resolvers. `intentions` has for each of
    their services the intention that applies to the pod, or None. `instances` and `proxies` count the healthy ones.
    `envoy_clusters` is what the pod's Envoy knows; None if it does not answer. `namespaces` are those of its instances.
    `host_problem` says why the terminating gateway may send it a wrong Host, and what to do. `own_intention` is that
    for `name` itself. `ports` and `open_ports` are those of one instance in the mesh. `teams` has the namespace of each
    service whose intentions the stack leaves to a team.
    """

    name: str
    targets: Sequence[Json]
    intentions: Mapping[str, Json | None]
    instances: int
    proxies: int
    envoy_clusters: Sequence[Json] | None
    namespaces: Collection[str] = ()
    host_problem: tuple[str, str] | None = None
    own_intention: Json | None = None
    cluster_ips: Sequence[str] = ()
    ports: Sequence[int] = ()
    open_ports: Sequence[int] = ()
    teams: Mapping[str, str] = field(default_factory=dict[str, str])


@dataclass(frozen=True)
class Facts:
    """What is known about a pod.

    `settings` are those of the stack. `sidecar` is the name of the container that registers the pod with this cluster,
    and `log` its last line. `logins` are the services for which the pod has a token. `entries` are those of
    /v1/health/service for the pod: more than one while it moves to another client. `namespaces` are those of all
    instances of its service. `called_port` is the upstream's port, if the question names one.
    `rejections` counts the updates that Envoy has rejected. `route` is set if the call passes a transparent proxy,
    and `bad_option` is the text and the remedy for an option of a config entry that does not work with it.
    """

    settings: Json
    pod: Json
    sidecar: str
    log: str
    service: str
    logins: Sequence[str]
    entries: Sequence[Json]
    upstream: Upstream | None
    namespaces: Collection[str] = ()
    called_port: int | None = None
    rejections: int = 0
    route: Route | None = None
    bad_option: tuple[str, str] | None = None


def read_pod(server: Server, namespace: str, name: str) -> Json:
    """Return a pod. Raises OperationError if there is none."""
    if not (pod := server.find("pod", name, namespace)):
        raise OperationError(f"There is no pod {namespace}/{name}. List the pods: kubectl -n {namespace} get pods")
    return pod


def gather(server: Server, settings: Json, pod: Json, upstream: str | None) -> Facts:
    """Return the facts about a pod. Raises OperationError if Consul does not answer."""
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    sidecar = container_name(server.naming)
    log = ""
    # This fails if the container has not started.
    with suppress(OperationError):
        log = server.kubectl("--namespace", namespace, "logs", name, f"--container={sidecar}", "--tail=1").strip()
    clusters = envoy_clusters(server, pod) if upstream and ENVOY in init_containers(pod) else None
    try:
        logins = _logins(server, namespace, name) if settings["aclEnabled"] else []
        service = logins[0] if logins else pod["spec"]["serviceAccountName"]
        own = quote(f'Service.ID == "{name}-{pod["metadata"]["uid"].partition("-")[0]}"')
        entries = server.call(f"health/service/{service}?stale&filter={own}")
        called = upstream_of(server, settings, service, upstream, clusters) if upstream else None
        namespaces = namespaces_of(server, service)
    except OperationError as error:
        raise OperationError(f"Consul does not answer: run consul-cluster status. {error}") from None
    counters = ask_envoy(server, pod, "stats?format=json&filter=update_rejected") if clusters else None
    rejections = sum(each.get("value", 0) for each in counters["stats"]) if counters else 0
    return Facts(settings, pod, sidecar, log, service, logins, entries, called, namespaces, rejections=rejections)


def ask_envoy(server: Server, pod: Json, path: str) -> Json | None:
    """Return an answer of the admin interface of a pod's Envoy, at a path with `format=json`; None if there is none."""
    own, sidecar = pod["metadata"], f"--container={container_name(server.naming)}"
    command = ["--namespace", own["namespace"], "exec", own["name"], sidecar, "--", *_CURL_ENVOY]
    with suppress(OperationError):
        return json.loads(server.kubectl(*command, f"envoy/{path}"))
    return None


def envoy_clusters(server: Server, pod: Json) -> Sequence[Json] | None:
    """Return the clusters that a pod's Envoy knows; None if it does not answer."""
    return answer["cluster_statuses"] if (answer := ask_envoy(server, pod, "clusters?format=json")) else None


def init_containers(pod: Json) -> list[str]:
    """Return the names of a pod's init containers, which include its sidecars. Pure."""
    return [each["name"] for each in pod["spec"].get("initContainers", ())]


def _logins(server: Server, namespace: str, pod: str) -> list[str]:
    """Return the services of the pod's tokens, the newest first. Only their names leave the server's pod."""
    program = """[sort_by(-.CreateIndex)[] | select(.AuthMethod // "" | startswith($method))
        | select(.Description | endswith({$pod} | tojson)).ServiceIdentities[]?.ServiceName]"""
    script = 'all=$(api --show-error --fail "$1"); printf %s "$all" | jq --arg method "$2" --arg pod "$3" "$4"'
    return json.loads(server.run(script, server.url("acl/tokens?stale"), f"{namespace}_", pod, program))


def upstream_of(server: Server, settings: Json, source: str, name: str, clusters: Sequence[Json] | None) -> Upstream:
    """Return what is known about the calls of the service `source` to the service `name`."""
    chain = server.call(f"discovery-chain/{name}?stale")["Chain"]
    targets = [*chain["Targets"].values()]
    services = sorted({target["Service"] for target in targets if not target.get("Peer")})
    intentions = {service: _intention(server, source, service) for service in services}
    instances, proxies = (server.call(f"health/{kind}/{name}?stale&passing") for kind in ("service", "connect"))
    problem = None
    if (link := settings.get("terminatingGateway", {}).get(name)) is not None:
        addresses = settings.get("externalServices", {}).get(name, ())
        problem = wrong_host(name, addresses, live_entries(server), tls=bool(link.get("caSecret")))
    meshed = next((each["Service"] for each in instances if "mesh-sync" in (each["Node"]["Meta"] or ())), None)
    return Upstream(
        name,
        targets,
        intentions,
        len(instances),
        len(proxies),
        clusters,
        namespaces_of(server, name),
        problem,
        own_intention=intentions[name] if name in intentions else _intention(server, source, name),
        cluster_ips=chain.get("ManualVirtualIPs") or (),
        ports=_ports(meshed) if meshed else (),
        open_ports=_open_ports(server, meshed["Meta"]) if meshed else (),
        teams=_teams(server, settings) if settings.get("teamRules") else {},
    )


def _teams(server: Server, settings: Json) -> dict[str, str]:
    """Return the namespace of each service whose intentions a team can write."""
    entries = server.config_entries(INTENTIONS)
    taken = {each["Name"] for each in entries if each.get("Meta", {}).get("managed-by") != TEAM_MARK}
    owners = sole_owners(settings["serviceLogins"], settings["meshNamespaces"])
    return {service: team for service, team in owners.items() if service not in taken}


def _ports(instance: Json) -> list[int]:
    """Return the ports of an instance in the mesh, beginning with its first. Pure."""
    tagged: Json = instance.get("TaggedAddresses") or {}
    named = (address["Port"] for key, address in tagged.items() if key.startswith("port-"))
    return [*dict.fromkeys([instance["Port"], *named])]


def _open_ports(server: Server, meta: Json) -> list[int]:
    """Return the open ports of an instance's pod; none if it cannot be read."""
    get = [f"--namespace={meta.get('k8s-namespace')}", "get", f"pod/{meta.get('pod-name')}", "--output=json"]
    with suppress(OperationError):
        containers = json.loads(server.kubectl(*get))["spec"]["containers"]
        ports = (port for container in containers for port in container.get("ports", ()))
        return [port["containerPort"] for port in ports if port.get("name") in OPEN_PORT_NAMES]
    return []


def live_entries(server: Server) -> ServiceEntries:
    """Return the config entries that describe services in Consul, also those that the stack has not written."""
    paths = [f"config/{kind}?stale" for kind in (PROXY_DEFAULTS, *SERVICE_KINDS)]
    answers = server.prefetch(*paths)
    return ServiceEntries(entry for path in paths for entry in answers.call(path))


def _intention(server: Server, source: str, destination: str) -> Json | None:
    """Return the intention that decides about a call. Consul lists them in the order of their precedence."""
    matches = server.call(f"connect/intentions/match?stale&by=destination&name={destination}")[destination]
    own = (each for each in matches or () if each["SourceName"] in (source, "*") and not each.get("SourcePeer"))
    return next(own, None)
