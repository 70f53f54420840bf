"""The steps from a team's ConfigMap to its config entries in Consul."""

from collections.abc import Iterator

from consul_cluster.addons.syncs.program.teams.checks import Team
from consul_cluster.addons.syncs.program.teams.config_maps import event_name, read_config_maps
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.addons.team_rules.team_services import RULES_LABEL, TEAM_KINDS, sole_owners
from consul_cluster.cli.explain.facts import Json
from consul_cluster.cli.explain.findings import Finding
from consul_cluster.cli.explain.service_steps import sync_obstacle
from consul_cluster.cli.merged_names import listed_setting
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError


def rule_steps(server: Server, settings: Json, namespace: str, name: str) -> Iterator[Finding]:
    """Yield the findings. A step may rely on those before it. Raises OperationError if there is no such ConfigMap."""
    config_map = server.find("configmap", name, namespace)
    if not (metadata := config_map.get("metadata")):
        raise OperationError(f"There is no ConfigMap {namespace}/{name}. List them: kubectl -n {namespace} get cm")
    yield Finding("label", *_label(metadata))
    yield Finding("sync", *_sync(server, settings, namespace))
    event = server.find("event", event_name(metadata), namespace)
    reported = event.get("involvedObject", {}).get("resourceVersion") == metadata["resourceVersion"]
    yield Finding("entries", *(_reported(event) if reported else _unreported(server, settings, config_map)))


def _label(metadata: Json) -> tuple[str, str]:
    if (value := metadata.get("labels", {}).get(RULES_LABEL, "false")) == "false":
        return "the ConfigMap is not labelled as rules", f'Give it the label {RULES_LABEL}: "true"'
    return f"{RULES_LABEL} = {value}", ""


def _sync(server: Server, settings: Json, namespace: str) -> tuple[str, str]:
    sync = f"deployment/{server.naming.of(RULES_SYNC)}"
    obstacle = sync_obstacle(server, settings, namespace, sync, switch="teamRules", listed_in="meshNamespaces")
    return obstacle or (f"{sync} runs", "")


def _reported(event: Json) -> tuple[str, str]:
    others = " The others are in effect" if event["reason"] == "Refused" else " All are in effect"
    remedy = f"Correct these entries.{others}: docs/how-to/addons/team-rules.md"
    return "; ".join(event["message"].splitlines()), "" if event["type"] == "Normal" else remedy


def _unreported(server: Server, settings: Json, config_map: Json) -> tuple[str, str]:
    said = ["the rules sync has not reported on this version of the ConfigMap", *entry_mistakes(settings, config_map)]
    log = f"kubectl -n {server.naming.namespace} logs deployment/{server.naming.of(RULES_SYNC)}"
    remedy = f"If you have created the namespace again, run pulumi up --refresh. Read the rules sync's log: {log}"
    return "; ".join(said), remedy


def entry_mistakes(settings: Json, config_map: Json) -> list[str]:
    """Return what the sync's checks find in a ConfigMap; nothing if serviceLogins is a secret. Pure."""
    if (logins := listed_setting(settings, "serviceLogins")) is None:
        return []
    namespace = config_map["metadata"]["namespace"]
    _, mistakes = read_config_maps([{**config_map}], Team(namespace, sole_owners(logins, [namespace]), TEAM_KINDS))
    return [f"{each.key}: {each.problem}" for each in mistakes]
