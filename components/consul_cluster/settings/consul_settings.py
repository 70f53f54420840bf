"""The settings of Consul itself: its timeouts, logs, metrics and DNS servers, and any other configuration. Pure."""

from typing import Annotated, Any, Literal

from pydantic import Field

from consul_cluster.settings.kubernetes_syntax import SUBDOMAIN
from consul_cluster.settings.quantities import quantity
from consul_cluster.settings.setting import ROLLING_UPDATE, Setting, rolling
from consul_cluster.settings.topic import Topic
from consul_cluster.settings.value_types import (
    Addresses,
    Host,
    SettingsModel,
    Size,
    has_valid_port,
    matching,
    only,
    port_of,
)

_CONFIG_ALLOWED = (
    "keys of Consul's configuration files, except those on which the cluster's safety depends; no secrets; before an "
    "update restarts a server, Consul validates them"
)

RaftMultiplier = Annotated[int, Field(ge=1, le=10)]

DEFAULT_VALUE_BYTES = 512 * 1024
"""The most bytes that Consul accepts by default in a value, and in a transaction."""

ValueSize = Annotated[Size, only(lambda text: DEFAULT_VALUE_BYTES <= quantity(text) <= quantity("8Mi"))]


# A server, and optionally a path.
OptionalUrl = Annotated[
    Host, matching(r"(https?://[a-z0-9.-]+(:[0-9]{1,5})?(/[A-Za-z0-9._/-]*)?)?", "a URL"), only(has_valid_port)
]

_HOST_AND_PORT = "a host and a port, such as statsd.metrics:8125"

HostAndPort = Annotated[
    Host, matching(rf"{SUBDOMAIN}:[0-9]{{1,5}}", _HOST_AND_PORT), only(lambda text: port_of(text) > 0, _HOST_AND_PORT)
]


class MetricsSinks(SettingsModel):
    """Servers that receive the agents' metrics, by protocol: each a host and a port, such as `statsd.metrics:8125`."""

    statsd: HostAndPort | None = None
    dogstatsd: HostAndPort | None = None
    statsite: HostAndPort | None = None


class ConsulSettings(Topic):
    """The settings of Consul itself."""

    raft_multiplier: Annotated[
        RaftMultiplier,
        Setting(
            purpose="The factor by which Raft's timeouts are scaled (Consul's performance.raft_multiplier)",
            allowed="a number from 1 to 10",
            change=ROLLING_UPDATE,
        ),
    ] = 1
    log_level: Annotated[
        Literal["trace", "debug", "info", "warn", "error"],
        Setting(
            purpose="The agents' log level",
            allowed="trace, debug, info, warn or error",
            change=ROLLING_UPDATE,
        ),
    ] = "info"
    log_json: Annotated[
        bool,
        Setting(purpose="Whether the agents log in JSON", allowed="true or false", change=ROLLING_UPDATE),
    ] = False
    recursors: Annotated[
        Addresses,
        Setting(
            purpose="The DNS servers that the agents ask for names outside Consul's domain",
            allowed="a list of IP addresses; empty for Kubernetes' DNS",
            change=ROLLING_UPDATE,
        ),
    ] = ()
    metrics_sinks: Annotated[
        MetricsSinks,
        Setting(
            purpose="Servers to which the agents send metrics, in addition to the Prometheus endpoint",
            allowed="{statsd, dogstatsd, statsite}: each a host and a port, such as statsd.metrics:8125; "
            "pods of the same Kubernetes cluster must listen on this port",
            change=ROLLING_UPDATE,
        ),
    ] = MetricsSinks()
    ui_metrics_url: Annotated[
        OptionalUrl,
        Setting(
            purpose="The URL of the Prometheus server whose service metrics the web UI shows",
            allowed="a URL such as http://prometheus.monitoring:9090, without a user name; pods of the same "
            "Kubernetes cluster must listen on this port",
            change=ROLLING_UPDATE,
        ),
    ] = ""
    max_value_size: Annotated[
        ValueSize,
        Setting(
            purpose="The largest value that agents accept in the key-value store. Large values slow down all writes",
            allowed='bytes, from "512Ki" to "8Mi"',
            change=ROLLING_UPDATE,
        ),
    ] = "512Ki"
    server_config: Annotated[
        dict[str, Any],
        Setting(
            purpose="Additional keys for the servers' configuration file",
            allowed=_CONFIG_ALLOWED,
            change=ROLLING_UPDATE,
        ),
    ] = {}
    client_config: Annotated[
        dict[str, Any],
        Setting(
            purpose="Additional keys for the clients' configuration file",
            allowed=_CONFIG_ALLOWED,
            change=rolling("rolling update, also of the servers"),
        ),
    ] = {}
