"""The registration of pods and Services as an add-on."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.catalog import SCRIPTS
from consul_cluster.addons.catalog.annotated_services import AnnotatedServices, annotation_inquiry
from consul_cluster.addons.catalog.names import PROBLEMS_FILE, SYNC, SYNC_GUARD
from consul_cluster.addons.catalog.registration_objects import (
    MUTATING_POLICIES,
    VALIDATING_POLICIES,
    create_registration,
    create_service_policies,
)
from consul_cluster.addons.catalog.settings import host_and_port
from consul_cluster.addons.monitoring.alert_rule import alert_rule, looked_up
from consul_cluster.addons.syncs.program.name_owners import MERGED_LOOKUP, external_names, name_owners
from consul_cluster.addons.syncs.program.services.sync import Config
from consul_cluster.addons.syncs.sync_pods import SERVICES_RULE, SLICES_RULE, SyncProgram, create_sync_pods
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.acl_tokens import READ, WRITE_SERVICES, Token
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.contribution import AclStep, Contribution
from consul_cluster.resources.kubernetes.connections import (
    ANYBODY,
    KUBERNETES_API,
    Connection,
    agent_pods,
    tcp,
    workload_pods,
)
from consul_cluster.settings import PROJECT
from consul_cluster.state.update import Update

_NAME = "catalog"

# Pods with different settings would undo each other's writes, so all old pods stop at once. The strategy Recreate
# would also wait for a pod on a lost node.
_ALL_AT_ONCE = {"max_surge": 0, "max_unavailable": "100%"}


class Catalog(AddOn):
    """The sidecar that registers pods, the sync that registers Services, and the admission policies of both."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what the policies and the sync need. Without a sync, the instances of an earlier one are removed."""
        needs = {
            MUTATING_POLICIES: settings.register_pods,
            VALIDATING_POLICIES: settings.register_services and settings.validate_services,
        }
        external = external_names(name_owners(settings.service_logins, settings.external_services))
        token = _sync_token(naming, settings)
        used = settings.syncs or update.last.used_add_ons.has(_NAME, token.policy_file)
        always = Contribution(
            apis=[api for api, needed in needs.items() if needed],
            inquiries=[annotation_inquiry(settings, {*external}, partial(_taken_names, external))],
            # registerPods implies Kubernetes 1.36.
            prefers_same_node=settings.register_pods,
            used=[_NAME] if used else [],
            agent_hooks={f"client-start.{_NAME}": SCRIPTS / "before_client.sh"} if settings.has_sidecars else {},
        )
        if not settings.syncs:
            environment = {"SYNC_NODE": naming.of(SYNC), "SYNC_GUARD": SYNC_GUARD}
            return replace(
                always, acl_steps=[AclStep(_NAME, SCRIPTS / "remove_synced.sh", environment)] if used else []
            )
        return replace(
            always,
            workloads=[naming.of(SYNC)],
            connections=[*_sync_connections(naming, settings)],
            tokens=[token],
            alerts=[_merged_name_alert(naming)],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the sync and the policies. With a mesh, that add-on creates the objects for pods."""
        if not cluster.settings.mesh_namespaces:
            create_registration(cluster, core.authority, core.services, None, core.opts, core.steps.next())
        if cluster.settings.syncs:
            create_sync_pods(sync_program(cluster.naming, cluster.settings), cluster, core)
        create_service_policies(cluster, core.services, core.opts)


def sync_program(naming: Naming, settings: Settings) -> SyncProgram:
    """Return what the pods of the Service sync run. They are ready when the catalog is up to date. Pure."""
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


def _sync_token(naming: Naming, settings: Settings) -> Token:
    own = f'node "{naming.of(SYNC)}" {{ policy = "write" }}\nkey "{SYNC_GUARD}" {{ policy = "write" }}\n'
    return Token(SYNC, settings.agent_keys, f"node_prefix {READ}{own}{WRITE_SERVICES}", mounted=True)


def _sync_connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    sync = workload_pods(naming, naming.of(SYNC))
    yield sync, agent_pods(naming, SERVER), tcp(HTTPS_PORT)
    if settings.register_services:
        yield sync, ANYBODY, KUBERNETES_API


def _taken_names(external: Sequence[str], annotated: AnnotatedServices) -> Iterator[str]:
    """Yield a warning for each external service whose name pods have too."""
    for name in external:
        if not isinstance(annotated, KubectlError) and name in annotated:
            yield (
                f"{PROJECT}:externalServices.{name}: pods use this name too, and Kubernetes will refuse new ones. "
                f"Choose another name. If they are one service, add NAMESPACE/{name} to serviceLogins"
            )


def _merged_name_alert(naming: Naming) -> dict[str, Any]:
    return alert_rule(
        naming,
        "ConsulNameInSeveralNamespaces",
        f"count({looked_up(naming, MERGED_LOOKUP)})",
        minutes=5,
        severity="warning",
        summary="a namespace uses the service name of another one, or of externalServices, so traffic reaches either",
        action="`consul-cluster status` names the service. Rename it, or list its owners in serviceLogins.",
        page="commands/catalog/services",
    )
