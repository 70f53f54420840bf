"""Compare the settings with what the Kubernetes cluster offers. Pure.

A missing StorageClass, API or storage node is refused. Too few nodes are only a warning: an autoscaler may add some.
"""

from collections.abc import Iterator, Sequence

from consul_cluster.basics.identity import HOSTNAME_LABEL, LOCAL_DISK_LABELS, PROJECT, ZONE_LABEL
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.quorum import FAILURE_DOMAINS
from consul_cluster.resources.kubernetes.platform import Classes, Node, Platform, listed
from consul_cluster.resources.lock import unlocked
from consul_cluster.settings import CoreSettings, Problem
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.state.update import Update
from consul_cluster.update.finding import Finding, errors, warnings
from consul_cluster.update.plan import Facts, Plan

_OPENSHIFT_LABEL = "node.openshift.io/os_id"
_DISK_LABEL = ",".join(f"{key}={value}" for key, value in LOCAL_DISK_LABELS.items())


def offered(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield what Kubernetes lacks. Resources on which the component depends may create it."""
    for finding in errors(platform_problems(plan.settings, plan.update, facts.platform)):
        unless = f"Unless a resource in depends_on changes this, {finding.text}"
        yield finding._replace(text=unless, certain=False) if plan.depends else finding
    yield from warnings(platform_warnings(plan.settings, plan.update, facts.platform))


def place_for_data(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield an error if the settings name no volumes, and Kubernetes offers none."""
    settings, classes = plan.settings, facts.platform.storage_classes
    if settings.names_storage or plan.update.healthy or plan.depends or not isinstance(classes, Classes):
        return
    remedy = "Set storageClass" if classes.names else "Install a provisioner of volumes"
    other = f"create the directory {settings.storage_path} on nodes, and run kubectl label node NAME {_DISK_LABEL}"
    nodes = facts.platform.nodes if isinstance(facts.platform.nodes, Sequence) else ()
    if unselected := [node.name for node in nodes if node.matches(LOCAL_DISK_LABELS)]:
        other = f"change nodeSelector, which matches none of the nodes with a disk: {listed(unselected)}"
    reason = f"this Kubernetes has no default StorageClass; it has {listed(classes.names)}. {remedy}; or {other}"
    yield from errors([Problem("storageClass", None, "", reason)])


def lock(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Warn if production gets no lock. In development, that is only a note."""
    return warnings(missing_lock(plan.settings, facts) if plan.settings.production else ())


def missing_lock(settings: CoreSettings, facts: Facts) -> Iterator[str]:
    """Yield why the cluster gets no lock. A preview that got no answer leaves the question to the update."""
    obstacle = facts.lock_obstacle
    is_unanswered = isinstance(obstacle, KubectlError) and (facts.previews or not facts.connected)
    if settings.lock_enabled and obstacle and not is_unanswered:
        yield unlocked(settings, str(obstacle))


def platform_problems(settings: CoreSettings, update: Update, platform: Platform) -> Iterator[Problem]:
    """Yield the settings that cannot work on this Kubernetes. The volumes of running servers are not judged."""
    if isinstance(platform.nodes, Sequence):
        for ordinal in update.new_volumes:
            if ordinal < len(settings.storage_nodes):
                yield from _missing_node(settings, ordinal, platform.nodes)
        yield from _single_zone(settings, platform.nodes) if update.creates else ()
    classes, wanted = platform.storage_classes, settings.storage_class
    if isinstance(classes, Classes) and wanted and wanted not in classes.names:
        reason = f"this Kubernetes has no such StorageClass; it has {listed(classes.names)}"
        yield settings.problem("storage_class", wanted, reason)
    if platform.missing_apis and not isinstance(platform.missing_apis, KubectlError):
        for api, version in platform.missing_apis.items():
            value = getattr(settings, api.setting)
            yield settings.problem(api.setting, NOT_SHOWN if isinstance(value, dict) else value, api.absence(version))


def _missing_node(settings: CoreSettings, ordinal: int, nodes: Sequence[Node]) -> Iterator[Problem]:
    wanted, hostnames = settings.storage_nodes[ordinal], {node.name: node.hostname for node in nodes}
    if wanted in hostnames.values():
        return
    reason = f"this Kubernetes has no such node; it has {listed(hostnames.values())}"
    if wanted in hostnames:
        reason = f"a volume selects its node by the label {HOSTNAME_LABEL}: write {hostnames[wanted]}"
    yield settings.problem("storage_nodes", wanted, reason, f"[{ordinal}]")


def _single_zone(settings: CoreSettings, nodes: Sequence[Node]) -> Iterator[Problem]:
    """Yield a problem if a required spread would hold with all servers in one zone, where their volumes stay."""
    zones = _zones(settings, nodes)
    # An autoscaler may add the first node of a pool in any zone.
    has_nodes = any(node.matches(settings.node_selector) for node in nodes)
    if settings.zone_spread == "required" and has_nodes and len(zones) < min(2, settings.server_replicas):
        found = f"only the zone {listed(zones)}" if zones else f"no label {ZONE_LABEL}"
        reason = f"the nodes for the servers have {found}. Add nodes in other zones first, or write preferred"
        yield settings.problem("zone_spread", settings.zone_spread, reason)


def _zones(settings: CoreSettings, nodes: Sequence[Node]) -> list[str]:
    selected = (node for node in nodes if node.matches(settings.node_selector))
    return sorted({node.labels[ZONE_LABEL] for node in selected if ZONE_LABEL in node.labels})


def platform_warnings(settings: CoreSettings, update: Update, platform: Platform) -> Iterator[str]:
    """Yield what may not work on this Kubernetes."""
    if isinstance(platform.nodes, Sequence):
        yield from _node_warnings(settings, update, platform.nodes)
    if isinstance(classes := platform.ingress_classes, Classes) and (wanted := settings.named_ingress_class):
        if wanted not in classes.names and not settings.ingress_is_local:
            yield f"{PROJECT}:ingressClass: this Kubernetes has no such IngressClass; it has {listed(classes.names)}"
    elif isinstance(classes, Classes) and not classes.default:
        remedy = "Set ingressClass" if classes.names else "Install an ingress controller"
        yield (
            f"{PROJECT}:ingressEnabled: this Kubernetes has no default IngressClass; it has {listed(classes.names)}. "
            f"{remedy}, or open the web UI with kubectl port-forward"
        )


def _node_warnings(settings: CoreSettings, update: Update, nodes: Sequence[Node]) -> Iterator[str]:
    obstacles = {node.hostname: node.obstacle(settings) for node in nodes}
    usable = [node.name for node in nodes if not obstacles[node.hostname]]
    needed = FAILURE_DOMAINS if settings.production else 1
    if len(usable) < needed:
        others = f" ({listed(filter(None, obstacles.values()))})" if any(obstacles.values()) else ""
        yield (
            f"The servers need {needed} node{'s' * (needed > 1)}, and can run on {listed(usable)}{others}. They stay "
            "Pending unless an autoscaler adds nodes. Add nodes, or change nodeSelector or tolerations"
        )
    for ordinal, hostname in enumerate(settings.storage_nodes[: settings.server_replicas]):
        # A missing node of a new volume is refused.
        obstacle = obstacles.get(hostname, "" if ordinal in update.new_volumes else "its node does not exist")
        if obstacle and "storageNodes" not in settings.secrets:
            yield f"{PROJECT}:storageNodes[{ordinal}]: server {ordinal} cannot start on {hostname}: {obstacle}"
    zones = _zones(settings, nodes)
    if settings.zone_spread == "required" and len(zones) < min(FAILURE_DOMAINS, settings.server_replicas):
        yield (
            f"{PROJECT}:zoneSpread: the servers survive the loss of a zone only with nodes in {FAILURE_DOMAINS} zones; "
            f"the nodes have {listed(zones)}"
        )
    if not settings.openshift and any(_OPENSHIFT_LABEL in node.labels for node in nodes):
        yield f"{PROJECT}:openshift: the nodes are those of OpenShift, which refuses the pods' user. Set it to true"
