"""The settings and the load of the stack in tests/e2e/journey."""

from collections.abc import Generator
from contextlib import contextmanager
from typing import NamedTuple

from tests.support.applications import unharmed
from tests.support.consul import Consul
from tests.support.mesh import STORES, no_call_fails, with_mesh
from tests.support.settings import E2E_DEVELOPMENT, REGISTERING
from tests.support.stack import Stack
from tests.support.writes import WRITE_TIMEOUT_SECONDS, writes

# The last release must know each of these settings. The fixture `upgrade` adds newer ones.
EVERYTHING = with_mesh(E2E_DEVELOPMENT | REGISTERING, db=["web", "batch", "report"], web=["edge"]) | {
    "serverReplicas": 3,
    "accessTokens": {"vault": {"keys": {"vault/": "write"}}},
    "clusterDns": "coredns",
    "meshAccessLogs": True,
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
    "peers": {"west": {"namespace": "west", "exports": ["app"]}},
    "failover": {store: ["west"] for store in STORES.values()},
}


class Upgrade(NamedTuple):
    """What the stack had before its upgrade, and the most servers that were not ready at a time."""

    urns: set[str]
    lasting_objects: set[str]
    servers: dict[str, str]
    most_servers_missing: int


@contextmanager
def under_load(
    stack: Stack, consul: Consul, apps: Consul, mesh: Consul, write_timeout_seconds: int = WRITE_TIMEOUT_SECONDS
) -> Generator[None]:
    """Check that the block loses no write, no lock, no instance and no call in the mesh."""
    with writes(stack, consul, write_timeout_seconds), no_call_fails(mesh), unharmed(consul, apps):
        yield
