"""The settings of Consul itself: its timeouts, logs and DNS servers, and any other configuration. Pure."""

from typing import Annotated, Any, Literal

from pydantic import Field

from consul_cluster.settings.quantities import quantity
from consul_cluster.settings.setting import ROLLING_UPDATE, Setting, rolling
from consul_cluster.settings.topic import Topic
from consul_cluster.settings.value_types import Addresses, Size, only

_CONFIG_ALLOWED = (
    "keys of Consul's configuration files, except those on which the cluster's safety depends; no secrets; before an "
    "update restarts a server, Consul validates them"
)

RaftMultiplier = Annotated[int, Field(ge=1, le=10)]

DEFAULT_VALUE_BYTES = 512 * 1024
"""The most bytes that Consul accepts by default in a value, and in a transaction."""

ValueSize = Annotated[Size, only(lambda text: DEFAULT_VALUE_BYTES <= quantity(text) <= quantity("8Mi"))]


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
