"""How a gateway's Envoy knows that it serves: README.md beside this file. Pure."""

from collections.abc import Iterator
from itertools import chain
from typing import Any, NamedTuple

from consul_cluster.addons.gateways.gateway_entries import listener_name
from consul_cluster.addons.gateways.names import TERMINATING_GATEWAY
from consul_cluster.addons.mesh.envoy import envoy_bootstrap
from consul_cluster.addons.mesh.names import MESH_PORT
from consul_cluster.addons.mesh.tracing import gateway_sampling
from consul_cluster.all_settings import Settings

STARTED_PATH = "/started"
"""The path at which Envoy answers with 200 if it has all ports and certificates of the settings."""


class _Expectation(NamedTuple):
    """A text in an answer of Envoy's admin interface."""

    path: str
    text: str


def _listens(port: int) -> _Expectation:
    return _Expectation("/listeners", f":{port}\n")


_HAS_A_LISTENER = _Expectation("/config_dump?resource=dynamic_listeners&mask=active_state.version_info", "version_info")

# The terminating gateway listens also without a service. It gets the certificate of each service that it may serve.
_HAS_A_SERVICE = _Expectation("/certs", "/svc/")

# Consul leaves out the services for which a gateway has no certificate yet, and signs none during an election.
_HOLD_SECONDS = 5


def gateway_bootstrap(gateway: str, settings: Settings) -> dict[str, Any]:
    """Return the template of Envoy's bootstrap, in which /health and STARTED_PATH say whether the gateway serves."""
    is_api = gateway in settings.api_gateways
    bootstrap = envoy_bootstrap(settings.tracing) if is_api else envoy_bootstrap(settings.tracing, _HOLD_SECONDS)
    # raise_limits.sh writes to the second layer.
    layers: list[Any] = [
        {"name": "gateway", "static_layer": gateway_sampling(settings.tracing)},
        {"name": "admin", "admin_layer": {}},
    ]
    bootstrap["layered_runtime"]["layers"] += layers
    static = bootstrap["static_resources"]
    admin = next(cluster for cluster in static["clusters"] if cluster["name"] == "admin")
    (status,) = (listener for listener in static["listeners"] if listener["name"] == "status")
    filters = status["filter_chains"][0]["filters"][0]["typed_config"]["http_filters"]
    at_start = [*_at_start(gateway, settings)]
    expected = {"/health": [_HAS_A_LISTENER if is_api else _listens(MESH_PORT)], STARTED_PATH: at_start}
    names = {each: f"serves-{index}" for index, each in enumerate(dict.fromkeys(chain(*expected.values())))}
    static["clusters"] += [_checking(admin, name, each) for each, name in names.items()]
    filters[:1] = [_answering(filters[0], path, [names[each] for each in expected[path]]) for path in expected]
    return bootstrap


def _at_start(gateway: str, settings: Settings) -> Iterator[_Expectation]:
    if gateway not in settings.api_gateways:
        yield _listens(MESH_PORT)
    # Consul sends nothing for a service without instances, and only external services are sure to have some.
    if gateway == TERMINATING_GATEWAY and settings.terminating_gateway.keys() & settings.external_services:
        yield _HAS_A_SERVICE
    for listener in settings.listeners_of(gateway):
        yield _listens(listener.port)
        if listener.tls_secret:
            loaded = f"sds.{listener_name(gateway, listener)}.update_success"
            yield _Expectation(f"/stats?usedonly&filter={loaded}", loaded)


def _checking(admin: dict[str, Any], name: str, expectation: _Expectation) -> dict[str, Any]:
    """Return a cluster that is healthy while the admin interface meets an expectation."""
    request = {
        "path": expectation.path,
        "receive": [{"text": expectation.text.encode().hex()}],
        "response_buffer_size": 0,
    }
    check = {
        "http_health_check": request,
        "timeout": "5s",
        "healthy_threshold": 1,
        "unhealthy_threshold": 3,
        **dict.fromkeys(("interval", "no_traffic_interval"), "0.5s"),
        "no_traffic_healthy_interval": "2s",
    }
    return admin | {"name": name, "health_checks": [check]}


def _answering(health: dict[str, Any], path: str, clusters: list[str]) -> dict[str, Any]:
    """Return a filter that answers at a path with 200 if all clusters are healthy."""
    own = {
        "headers": [{"name": ":path", "string_match": {"exact": path}}],
        "cluster_min_healthy_percentages": {cluster: {"value": 100} for cluster in clusters},
    }
    return {"name": path, "typed_config": health["typed_config"] | own}
