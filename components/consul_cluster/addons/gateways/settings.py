"""The settings of the gateways: into the mesh, out of it, and for peers. Pure."""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import Annotated, Any, Literal, Self, cast

from pydantic import AfterValidator, BeforeValidator, WrapValidator, model_validator

from consul_cluster.addons.catalog.settings import ServiceName
from consul_cluster.addons.gateways.names import MESH_GATEWAY, TERMINATING_GATEWAY
from consul_cluster.addons.peering.settings import PeerSettings
from consul_cluster.settings.ingress_settings import OptionalHost, Port
from consul_cluster.settings.kubernetes_syntax import OBJECT_NAME, OBJECT_NAME_MAX_CHARACTERS, is_host_name, is_ip
from consul_cluster.settings.network_settings import AddressRanges, first_misfit
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.value_types import Host, Resources, SettingsModel, Word, distinct, matching, only

GATEWAY_DRAIN_SECONDS = 20
"""How long a stopping gateway serves by default."""

# Each listener adds a health check to Envoy, and cloud load balancers limit their ports.
_MOST_LISTENERS = 20


def _public_address(host: str) -> str:
    """Return a host name, or an address as Kubernetes writes it. Raises Refusal."""
    if is_ip(host) and first_misfit([host]) is None:
        return str(ip_address(host))
    if host and not is_host_name(host):
        raise Refusal()
    return host


def _as_links(value: Any) -> Any:
    """Return a list of services, or a map in which some have no value, as a map."""
    written = value
    if isinstance(value, list | tuple) and all(isinstance(each, str) for each in written):
        written = dict.fromkeys(written)
    if not isinstance(written, dict):
        return written
    return {service: LinkedService() if link is None else link for service, link in cast("Any", written).items()}


def _is_route_host(text: str) -> bool:
    return not text or is_host_name(re.sub(":[1-9][0-9]{0,4}$", "", text))


def _between(least: int, most: int) -> WrapValidator:
    """Return a validator that names the range also for a value that is not a number, such as 30s."""

    def validate(value: Any, as_int: Callable[[Any], int]) -> int:
        with suppress(ValueError):
            if least <= (number := as_int(value)) <= most:
                return number
        raise Refusal(allowed=f"a whole number from {least} to {most}, without a unit")

    return WrapValidator(validate)


_RouteHost = Annotated[
    Host,
    only(_is_route_host, "a DNS name without *, such as shop.example.com or localhost:8080; or empty for all others"),
]
_OWN_NAMESPACE = "the name of a Secret in the cluster's namespace, without the namespace"
_Secret = Annotated[Word, matching(f"({OBJECT_NAME})?", _OWN_NAMESPACE, OBJECT_NAME_MAX_CHARACTERS)]
_Prefix = Annotated[
    Word, matching("/[-A-Za-z0-9_./~%:@+]*", "the beginning of a path as in a URL, such as /api/, without * or ?", 1024)
]


class GatewayRoute(SettingsModel):
    """The service that gets the HTTP requests for a host whose path begins with `path`.

    If `timeout_seconds` is 0, the time-out is that of the service.
    """

    service: ServiceName
    host: _RouteHost = ""
    path: _Prefix = "/"
    timeout_seconds: Annotated[int, _between(0, 86400)] = 0


class GatewayListener(SettingsModel):
    """A port of an API gateway: with `routes` for HTTP, or with a `service` for TCP."""

    port: Port
    routes: tuple[GatewayRoute, ...] = ()
    service: ServiceName | None = None
    tls_secret: _Secret = ""

    @model_validator(mode="after")
    def _has_routes_or_service(self) -> Self:
        if bool(self.routes) == bool(self.service):
            found = "both routes and service" if self.routes else "neither routes nor service"
            raise Refusal(f"it has {found}: write routes for HTTP, or service for TCP", value=NOT_SHOWN)
        places = [(route.host, route.path) for route in self.routes]
        for index, place in enumerate(places):
            # Envoy would get this name twice, and reject all routes.
            if (name := place[0].removesuffix(f":{self.port}")) != place[0]:
                raise Refusal("it has the listener's port", path=f".routes[{index}].host", value=place[0], instead=name)
            if places.index(place) < index:
                reason = f"routes[{places.index(place)}] has the same host and path: remove one of the two"
                raise Refusal(reason, path=f".routes[{index}]", value=NOT_SHOWN)
        return self

    def targets(self) -> Iterator[tuple[str, str]]:
        """Yield the place in the listener and the name of each service that gets traffic."""
        yield from ((f".routes[{index}].service", route.service) for index, route in enumerate(self.routes))
        if self.service:
            yield ".service", self.service


class ApiGateway(SettingsModel):
    """The ports of an API gateway, its Service, and the HTTP proxies in front of it."""

    listeners: Annotated[
        tuple[GatewayListener, ...],
        only(lambda listeners: 0 < len(listeners) <= _MOST_LISTENERS, f"1 to {_MOST_LISTENERS} listeners"),
        distinct("port"),
    ]
    service_type: Literal["ClusterIP", "NodePort", "LoadBalancer"] = "ClusterIP"
    external_traffic_policy: Literal["Cluster", "Local"] | None = None
    trusted_proxies: AddressRanges = ()

    @model_validator(mode="after")
    def _has_external_traffic(self) -> Self:
        if self.external_traffic_policy and self.service_type == "ClusterIP":
            reason = "it needs the serviceType NodePort or LoadBalancer"
            raise Refusal(reason, path=".externalTrafficPolicy", value=self.external_traffic_policy)
        return self


class GatewayPods(SettingsModel):
    """The number and the size of a gateway's pods, and how slowly a rollout replaces them."""

    replicas: Annotated[int, _between(1, 1000)] = 2
    autoscaled: bool = False
    resources: Resources | None = None
    min_ready_seconds: Annotated[int, _between(0, 3600)] = 0
    drain_seconds: Annotated[int, _between(GATEWAY_DRAIN_SECONDS, 3600)] = GATEWAY_DRAIN_SECONDS


class LinkedService(SettingsModel):
    """How the terminating gateway connects to a service: with TLS if it has its certificate's name and CA."""

    server_name: OptionalHost = ""
    ca_secret: _Secret = ""

    @model_validator(mode="after")
    def _verifies(self) -> Self:
        if bool(self.server_name) != bool(self.ca_secret):
            raise Refusal("write both serverName and caSecret for TLS, or neither", value=NOT_SHOWN)
        return self


# With a component's name, which has at most 38 characters, it must fit into the name of a Service.
_NAME_ALLOWED = f"at most 16 lower-case letters, digits and -; not {MESH_GATEWAY} or {TERMINATING_GATEWAY}"
_Name = Annotated[
    Word,
    matching("[a-z0-9]([-a-z0-9]{0,14}[a-z0-9])?", _NAME_ALLOWED),
    only(lambda name: name not in (MESH_GATEWAY, TERMINATING_GATEWAY), _NAME_ALLOWED),
]
ApiGateways = dict[_Name, ApiGateway]
LinkedServices = Annotated[dict[ServiceName, LinkedService], BeforeValidator(_as_links)]
PodsByGateway = dict[Word, GatewayPods]
PublicAddress = Annotated[Host, AfterValidator(_public_address)]


class GatewaySettings(PeerSettings):
    """The settings of the gateways. None is a secret: the commands read them from the state."""

    api_gateways: Annotated[
        ApiGateways,
        Setting(
            purpose="The gateways that route traffic from outside into the mesh. Each gets the intentions for its "
            "routes",
            allowed="a map from names to {listeners, serviceType, externalTrafficPolicy, trustedProxies}, with 1 to "
            f"{_MOST_LISTENERS} listeners: {{port, routes, tlsSecret}} for HTTP, with routes {{host, path, service, "
            "timeoutSeconds}; or {port, service, tlsSecret} for TCP. serviceType is ClusterIP, NodePort or "
            "LoadBalancer, and externalTrafficPolicy is Local or Cluster. Needs meshNamespaces, and Consul 1.19",
            change=Change("in place, restarts no agent; a change of ports or Secrets replaces the gateway's pods"),
            secret=False,
        ),
    ] = {}
    terminating_gateway: Annotated[
        LinkedServices,
        Setting(
            purpose="The services outside the mesh that its pods may connect to, through a gateway that checks "
            "intentions",
            allowed="a map from services to {}, or to {serverName, caSecret} for TLS. Needs meshNamespaces",
            change=Change("in place, restarts no agent; a change of Secrets replaces the gateway's pods"),
            secret=False,
        ),
    ] = {}
    mesh_gateway_address: Annotated[
        PublicAddress,
        Setting(
            purpose="The address of a load balancer in front of the mesh gateway. The meshes of peers then need no "
            "route to pods here",
            allowed="a DNS name, or an IP address that the load balancer may take, without a port; or empty. Needs "
            "meshNamespaces, and peers with exports and addresses",
            change=Change("in place, restarts no agent; replaces the gateway's pods"),
            secret=False,
        ),
    ] = ""
    gateway_pods: Annotated[
        PodsByGateway,
        Setting(
            purpose="The number and the size of each gateway's pods, and how slowly a rollout replaces them",
            allowed=f"a map from {TERMINATING_GATEWAY}, {MESH_GATEWAY} or a name in apiGateways to {{replicas, "
            "autoscaled, resources, minReadySeconds, drainSeconds}. autoscaled is true or false",
            change=Change("in place, restarts no agent; resources and drainSeconds replace the gateway's pods"),
            secret=False,
        ),
    ] = {}

    @property
    def has_mesh_gateway(self) -> bool:
        """Return whether the meshes of peers can connect to services here."""
        return bool(self.mesh_namespaces and self.exports)

    @property
    def gateways(self) -> list[str]:
        """Return the names of all gateways."""
        single = {MESH_GATEWAY: self.has_mesh_gateway, TERMINATING_GATEWAY: self.terminating_gateway}
        return [*(name for name, wanted in single.items() if wanted), *self.api_gateways]

    @property
    def envoy_namespaces(self) -> list[str]:
        """Return the namespaces in which Envoys run."""
        return [*self.mesh_namespaces, *([self.namespace] if self.gateways else [])]

    def listeners(self) -> Iterator[tuple[str, str, GatewayListener]]:
        """Yield each listener of the API gateways, after the name of its gateway and its place in the setting."""
        for name, gateway in self.api_gateways.items():
            for index, listener in enumerate(gateway.listeners):
                yield name, f".{name}.listeners[{index}]", listener

    def listeners_of(self, gateway: str) -> list[GatewayListener]:
        """Return a gateway's listeners; only an API gateway has any."""
        return [listener for name, _, listener in self.listeners() if name == gateway]

    def secrets_of(self, gateway: str) -> dict[str | int, str]:
        """Return the names of a gateway's Secrets, by the service or the port that each is for."""
        links = self.terminating_gateway.items() if gateway == TERMINATING_GATEWAY else ()
        of_links = [(service, link.ca_secret) for service, link in links]
        of_listeners = [(listener.port, listener.tls_secret) for listener in self.listeners_of(gateway)]
        return {use: secret for use, secret in (*of_links, *of_listeners) if secret}
