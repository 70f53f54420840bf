"""What the mesh changes in the agents' configuration. Pure."""

from collections.abc import Iterator
from typing import Any

from consul_cluster.all_settings import Settings
from consul_cluster.basics.image_references import tag_version
from consul_cluster.settings import PROJECT

# The first version that knows the key. An unknown key stops an agent.
_XDS_BALANCING_SWITCH = (1, 21, 1)

# The routes for Connect-native programs: docs/explanation/security.md, Advisories.
_CONNECT_API = "/v1/agent/connect/"


def closed_routes(settings: Settings) -> dict[str, Any]:
    """Return the stanza with the routes of the API that an agent refuses; nothing if there are none."""
    return {"http_config": {"block_endpoints": [_CONNECT_API]}} if settings.closes_connect_api else {}


def open_routes_warnings(settings: Settings) -> Iterator[str]:
    """Yield a warning if these routes are open although they give away keys."""
    if settings.would_expose_keys and not settings.closes_connect_api:
        yield (
            f"{PROJECT}:connectNativeApi: with `open`, callers without a token can read the mesh's private keys: "
            "docs/explanation/security.md, Advisories"
        )


def server_defaults(settings: Settings) -> dict[str, Any]:
    """Return the stanza that turns off Consul's load balancing of Envoys.

    With it, the other servers would refuse the Envoys of a lost server until gossip finds that server dead.
    """
    has_switch = tag_version(settings.image) >= _XDS_BALANCING_SWITCH
    return {"performance": {"enable_xds_load_balancing": False}} if has_switch else {}
