"""The teams' rules as an add-on."""

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.syncs.program.teams.sync import Config
from consul_cluster.addons.syncs.sync_pods import (
    EVENTS_RULE,
    NEW_PODS_FIRST,
    SyncProgram,
    create_sync_pods,
    token_generation,
)
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.addons.team_rules.team_services import (
    RULES_SELECTOR,
    TEAM_KINDS,
    TEAM_MARK,
    team_logins,
    team_services,
)
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.acl_tokens import Token
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import ANYBODY, KUBERNETES_API, agent_pods, tcp, workload_pods
from consul_cluster.state.update import Update

_PERMISSIONS = [{"api_groups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}, EVENTS_RULE]


class TeamRules(AddOn):
    """The rules sync, which copies the teams' config entries to Consul. It starts after the mesh sync."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the sync's token and connections. The token may write only the entries of the teams' services."""
        if not settings.team_rules:
            return Contribution()
        name = naming.of(RULES_SYNC)
        owned = (f'service "{each}" {{ policy = "write", intentions = "write" }}\n' for each in team_services(settings))
        rules = 'service_prefix "" { policy = "deny" }\n' + "".join(owned)
        sync = workload_pods(naming, name)
        return Contribution(
            workloads=[name],
            connections=[(sync, agent_pods(naming, SERVER), tcp(HTTPS_PORT)), (sync, ANYBODY, KUBERNETES_API)],
            tokens=[Token(RULES_SYNC, settings.agent_keys, rules, mounted=True)],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the sync's Deployment. It may read ConfigMaps only in the namespaces of the mesh."""
        if cluster.settings.team_rules:
            create_sync_pods(rules_sync_program(cluster.settings), cluster, core)


def rules_sync_program(settings: Settings) -> SyncProgram:
    """Return what the pods of the rules sync run. Pure."""
    logins = team_logins(settings)
    config = Config(
        namespaces=settings.mesh_namespaces,
        selector=RULES_SELECTOR,
        kinds=TEAM_KINDS,
        services=logins,
        team_mark=TEAM_MARK,
        stack_mark=MARK["managed-by"],
        callers_need_owners=settings.callers_need_owners,
        other_services=sorted({*settings.service_logins} - {*logins}),
    )
    return SyncProgram(
        RULES_SYNC,
        "teams",
        config,
        cluster_rules=[],
        rolling_update=NEW_PODS_FIRST,
        namespace_rules=_PERMISSIONS,
        namespaces=settings.mesh_namespaces,
        environment=token_generation(settings),
    )
