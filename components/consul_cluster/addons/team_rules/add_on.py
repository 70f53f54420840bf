"""The teams' rules as an add-on."""

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.syncs.sync_pods import create_sync_pods
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.addons.team_rules.rules_sync import rules_sync_program
from consul_cluster.addons.team_rules.team_services import team_services
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.acl_tokens import Token
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.connections import ANYBODY, KUBERNETES_API, agent_pods, tcp, workload_pods
from consul_cluster.state.update import Update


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
