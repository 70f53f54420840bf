"""The pods that copy the teams' config entries from ConfigMaps to Consul: README.md beside this file."""

from consul_cluster.addons.catalog.sidecar import jq_program
from consul_cluster.addons.catalog.sync_pods import NEW_PODS_FIRST, SyncProgram
from consul_cluster.addons.team_rules import SCRIPTS
from consul_cluster.addons.team_rules.team_services import RULES_SELECTOR, RULES_SYNC, TEAM_KINDS, team_environment
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import MARK
from consul_cluster.kubernetes.scripts import shell

_WATCH_SECONDS = 20

_PERMISSIONS = [
    {"api_groups": [""], "resources": ["configmaps"], "verbs": ["list", "watch"]},
    {"api_groups": [""], "resources": ["events"], "verbs": ["create", "update"]},
]


def rules_sync_program(settings: Settings) -> SyncProgram:
    """Return what the pods run. Pure."""
    environment = {
        "TEAM_NAMESPACES": " ".join(settings.mesh_namespaces),
        "SELECTOR": RULES_SELECTOR,
        "KINDS": ",".join(TEAM_KINDS),
        "STACK_MARK": MARK["managed-by"],
        # A new token replaces the pods, as for the mesh sync.
        "TOKEN_GENERATION": str(settings.agent_keys[0]),
        **team_environment(settings),
    }
    filters = (jq_program(name, folder=SCRIPTS) for name in ("team_entries.jq", "team_changes.jq", "team_events.jq"))
    command = shell(SCRIPTS / "rules_sync.sh", *filters)
    return SyncProgram(
        RULES_SYNC,
        command,
        environment,
        _WATCH_SECONDS,
        _PERMISSIONS,
        ["ready"],
        NEW_PODS_FIRST,
        settings.mesh_namespaces,
    )
