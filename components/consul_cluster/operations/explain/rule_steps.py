"""The steps from a team's ConfigMap to its config entries in Consul."""

from collections.abc import Iterator

from consul_cluster.addons.team_rules.team_services import RULES_LABEL, RULES_SYNC
from consul_cluster.operations.explain.facts import Json, read_object
from consul_cluster.operations.explain.findings import Finding
from consul_cluster.operations.explain.service_steps import sync_obstacle
from consul_cluster.operations.server import Server
from consul_cluster.operations.terminal import OperationError


def rule_steps(server: Server, settings: Json, namespace: str, name: str) -> Iterator[Finding]:
    """Yield the findings. A step may rely on those before it. Raises OperationError if there is no such ConfigMap."""
    if not (metadata := read_object(server, namespace, "configmap", name).get("metadata")):
        raise OperationError(f"There is no ConfigMap {namespace}/{name}. List them: kubectl -n {namespace} get cm")
    yield Finding("label", *_label(metadata))
    yield Finding("sync", *_sync(server, settings, namespace))
    # addons/team_rules/scripts/team_events.jq gives the Event this name.
    event = read_object(server, namespace, "event", f"consul-rules.{metadata['uid']}")
    yield Finding("entries", *_entries(server, metadata, event))


def _label(metadata: Json) -> tuple[str, str]:
    if (value := metadata.get("labels", {}).get(RULES_LABEL, "false")) == "false":
        return "the ConfigMap is not labelled as rules", f'Give it the label {RULES_LABEL}: "true"'
    return f"{RULES_LABEL} = {value}", ""


def _sync(server: Server, settings: Json, namespace: str) -> tuple[str, str]:
    sync = f"deployment/{server.naming.of(RULES_SYNC)}"
    obstacle = sync_obstacle(server, settings, namespace, sync, switch="teamRules", listed_in="meshNamespaces")
    return obstacle or (f"{sync} runs", "")


def _entries(server: Server, metadata: Json, event: Json) -> tuple[str, str]:
    if event.get("involvedObject", {}).get("resourceVersion") != metadata["resourceVersion"]:
        remedy = f"If you have created the namespace again, run pulumi up --refresh. {_read_log(server)}"
        return "the rules sync has not reported on this version of the ConfigMap", remedy
    remedy = "Correct these entries. The others are in effect: docs/how-to/addons/team-rules.md"
    return "; ".join(event["message"].splitlines()), "" if event["type"] == "Normal" else remedy


def _read_log(server: Server) -> str:
    return f"Read the sync's log: kubectl -n {server.naming.namespace} logs deployment/{server.naming.of(RULES_SYNC)}"
