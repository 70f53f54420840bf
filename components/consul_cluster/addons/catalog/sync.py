"""The pods that register Kubernetes' Services and external services: README.md beside this file, Services."""

from consul_cluster.addons.catalog.names import PROBLEMS_FILE, SYNC, SYNC_GUARD
from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.syncs.program.services.sync import Config
from consul_cluster.addons.syncs.sync_pods import SERVICES_RULE, SLICES_RULE, SyncProgram
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming

# Pods with different settings would undo each other's writes, so all old pods stop at once. The strategy Recreate
# would also wait for a pod on a lost node.
_ALL_AT_ONCE = {"max_surge": 0, "max_unavailable": "100%"}


def sync_program(naming: Naming, settings: Settings) -> SyncProgram:
    """Return what the pods run. They are ready when the catalog is up to date. Pure."""
    config = Config(
        node=naming.of(SYNC),
        guard=SYNC_GUARD,
        namespaces=[*dict.fromkeys(settings.client_namespaces)] if settings.register_services else [],
        external=[
            (f"{service}_{address}", service, *host_and_port(address))
            for service, addresses in settings.external_services.items()
            for address in addresses
        ],
        reserved=naming.reserved_services,
        logins=settings.service_logins,
        suffix=settings.service_namespace_suffix,
        problems_file=PROBLEMS_FILE,
    )
    rules = [SERVICES_RULE, SLICES_RULE] if settings.register_services else []
    return SyncProgram(SYNC, "services", config, rules, _ALL_AT_ONCE)
