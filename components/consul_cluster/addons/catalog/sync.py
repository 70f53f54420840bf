"""The pods that register Kubernetes' Services and external services: README.md beside this file, Services."""

import json

import pulumi

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog import SCRIPTS
from consul_cluster.addons.catalog.name_owners import MERGED_LOOKUP
from consul_cluster.addons.catalog.names import SYNC, SYNC_GUARD
from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.catalog.sidecar import jq_program
from consul_cluster.addons.catalog.sync_pods import SERVICES_RULE, SLICES_RULE, SyncProgram, create_sync_pods
from consul_cluster.agents.agent_files import AgentFiles
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.kubernetes.scripts import shell

# For changes of the catalog, such as a restore. A change in Kubernetes begins a round at once.
_AUDIT_SECONDS = 25

_TASKS = ("services", "endpointslices", "audit", "rounds")

# Pods with different settings would undo each other's writes, so all old pods stop at once. The strategy Recreate
# would also wait for a pod on a lost node.
_ALL_AT_ONCE = {"max_surge": 0, "max_unavailable": "100%"}


def sync_command() -> list[str]:
    """Return the pod's command."""
    programs = map(jq_program, ("instances.jq", "transactions.jq", "audit.jq"))
    return shell(SCRIPTS / "sync.sh", jq_program("text.jq", "owners.jq"), *programs)


def sync_environment(naming: Naming, settings: Settings) -> dict[str, str]:
    """Return the variables that say what sync.sh registers. Pure."""
    external = [
        {"ID": f"{service}_{address}", "Service": service, "Address": host, "Port": port}
        for service, addresses in settings.external_services.items()
        for address in addresses
        for host, port in [host_and_port(address)]
    ]
    return {
        "NODE": naming.of(SYNC),
        "GUARD": SYNC_GUARD,
        "NAMESPACES": " ".join(dict.fromkeys(settings.client_namespaces) if settings.register_services else ()),
        "EXTERNAL": json.dumps(external, separators=(",", ":")),
        "RESERVED_NAMES": naming.reserved_services,
        "OWNERS": " ".join([*settings.service_logins, *(f"/{name}" for name in settings.external_services)]),
        "SUFFIX": json.dumps(settings.service_namespace_suffix),
        "KEY_PATTERN": "[-a-z0-9]{1,63}[.][-a-z0-9]{1,63}",
        "MERGED_LOOKUP": MERGED_LOOKUP,
    }


def create_sync(cluster: AddOnCluster, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create the Deployment, if the settings ask for it. The update waits until the catalog is up to date."""
    naming, settings = cluster.naming, cluster.settings
    if not settings.syncs:
        return
    rules = [SERVICES_RULE, SLICES_RULE] if settings.register_services else []
    environment, ready = sync_environment(naming, settings), [f"{task}.ok" for task in _TASKS]
    program = SyncProgram(SYNC, sync_command(), environment, _AUDIT_SECONDS, rules, ready, _ALL_AT_ONCE)
    create_sync_pods(naming.of(SYNC), program, cluster, files, acl, opts)
