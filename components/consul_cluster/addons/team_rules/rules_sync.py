"""The pods that copy the teams' config entries from ConfigMaps to Consul: README.md beside this file."""

from consul_cluster.addons.syncs.program.teams.sync import Config
from consul_cluster.addons.syncs.sync_pods import EVENTS_RULE, NEW_PODS_FIRST, SyncProgram, token_generation
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.addons.team_rules.team_services import RULES_SELECTOR, TEAM_KINDS, TEAM_MARK, team_logins
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK

_PERMISSIONS = [{"api_groups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]}, EVENTS_RULE]


def rules_sync_program(settings: Settings) -> SyncProgram:
    """Return what the pods run. Pure."""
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
