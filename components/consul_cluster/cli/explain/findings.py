"""The steps from a pod's annotation to a call that arrives, each judged from the facts. Pure."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from consul_cluster.addons.mesh.names import ENVOY, MESH_PORT, REDIRECT
from consul_cluster.addons.syncs.program.annotations import (
    CHART_INJECT,
    CHECK,
    ENVOY_RESOURCES,
    MESH,
    OPEN_PORTS,
    PORT,
    PREFIX,
    UPSTREAMS,
    asks_for_mesh,
)
from consul_cluster.cli.explain.call_paths import (
    addresses_of,
    annotations_of,
    is_transparent,
    ports_step,
    transparent_step,
)
from consul_cluster.cli.explain.facts import Facts, Json, Upstream, init_containers
from consul_cluster.cli.merged_names import judge_name
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, HTTPS_PORT
from consul_cluster.resources.kubernetes.pod_state import ENDING, READY, obstacle, pod_state

_REPLACE = "replace the pod, for example with kubectl rollout restart"
_REPAIR_SYNC = (
    "Run consul-cluster status. If the pod's namespace has no Service consul-mesh-pods*, run pulumi up --refresh"
)


class Finding(NamedTuple):
    """What a step has found. It has failed if there is a `remedy`."""

    step: str
    text: str
    remedy: str = ""


def findings(facts: Facts) -> list[Finding]:
    """Return a finding for each step of a pod, up to the first that fails."""
    return up_to_failure(_steps(facts))


def up_to_failure(steps: Iterable[Finding]) -> list[Finding]:
    """Return the findings up to the first that has failed, and take no later step."""
    found: list[Finding] = []
    for finding in steps:
        found.append(finding)
        if finding.remedy:
            break
    return found


def as_lines(found: Sequence[Finding]) -> Iterator[str]:
    """Yield a line for each finding, and then what to do."""
    for finding in found:
        yield f"{'FAIL' if finding.remedy else 'ok':<4}  {finding.step:<10}  {finding.text}"
    if remedy := found[-1].remedy:
        yield f"\nWhat to do: {remedy}"


def _steps(facts: Facts) -> Iterator[Finding]:
    """Yield the findings. A step may rely on those before it."""
    yield Finding("annotation", *_annotation(facts))
    yield Finding("sidecar", *_sidecar(facts))
    yield Finding("login", *_login(facts))
    checked = Finding("check", *_check(facts))
    if checked.remedy and (facts.upstream or facts.route) and facts.entries and not _envoy_waits(facts.pod):
        checked = Finding("check", f"{checked.text}. This does not affect the pod's outbound traffic")
    yield checked
    if upstream := facts.upstream:
        direct = _is_outside_mesh(upstream) and not addresses_of(facts.pod, upstream.name)
        if _is_meshed(facts.pod) and not direct:
            yield Finding("upstream", *_declared(facts, upstream))
            yield Finding("intention", *intention_step(facts.service, _with_own_name(facts, upstream)))
            if ports := ports_step(facts, upstream):
                yield Finding("ports", *ports)
            if facts.rejections:
                remedy = f"Correct the config entry that its log names, and {_REPLACE}: {logs(facts.pod, ENVOY)}"
                yield Finding("envoy", "Envoy has rejected an update, and may miss later ones", remedy)
            yield Finding("endpoints", *endpoints_step(facts.pod, upstream))
        else:
            yield Finding("upstream", *_outside_mesh(facts, upstream))
        yield from destination_steps(upstream, facts.settings)
    if (route := facts.route) and route.text:
        yield Finding("service", route.text, route.remedy)
    if facts.bad_option:
        yield Finding("rule", *facts.bad_option)
    yield from name_step(facts.service, facts.namespaces, facts.settings)


def _with_own_name(facts: Facts, upstream: Upstream) -> Upstream:
    """Return the upstream. A transparent proxy also needs an intention for the name that the application calls."""
    if addresses_of(facts.pod, upstream.name):
        return upstream
    return replace(upstream, intentions={upstream.name: upstream.own_intention, **upstream.intentions})


def destination_steps(upstream: Upstream, settings: Json) -> Iterator[Finding]:
    """Yield why calls that arrive may still get a wrong answer."""
    if upstream.host_problem:
        yield Finding("host", *upstream.host_problem)
    yield from name_step(upstream.name, upstream.namespaces, settings)


def name_step(service: str, namespaces: Collection[str], settings: Json) -> Iterator[Finding]:
    """Yield a finding if a service has instances from several sources."""
    if judged := judge_name(service, namespaces, settings):
        yield Finding("name", *judged)


def _is_meshed(pod: Json) -> bool:
    return asks_for_mesh(annotations_of(pod))


def logs(pod: Json, container: str) -> str:
    """Return the command that prints the log of a pod's container."""
    return f"kubectl -n {pod['metadata']['namespace']} logs {pod['metadata']['name']} -c {container}"


def _annotation(facts: Facts) -> tuple[str, str]:
    annotations, meshed = annotations_of(facts.pod), _is_meshed(facts.pod)
    labels = [key for key in facts.pod["metadata"].get("labels", ()) if key.startswith(PREFIX)]
    if misplaced := [key for key in labels if key not in annotations and ENVOY not in init_containers(facts.pod)]:
        return f"{misplaced[0]} is a label", f"Write it as an annotation of the pod template, and {_REPLACE}"
    if not meshed and annotations.get(CHART_INJECT, "false") != "false":
        remedy = f"Add the annotation {MESH} to the pod template: docs/how-to/addons/mesh.md"
        return f"{CHART_INJECT} is for the official chart, and is ignored", remedy
    if not meshed and PORT not in annotations:
        return f"the pod has neither {PORT} nor {MESH}", f"Add one to the pod template, and {_REPLACE}"
    shown = (PORT, MESH, UPSTREAMS, OPEN_PORTS, ENVOY_RESOURCES)
    return ", ".join(f"{key} = {' '.join(annotations[key].split())}" for key in shown if key in annotations), ""


def _sidecar(facts: Facts) -> tuple[str, str]:
    pod, settings, namespace = facts.pod, facts.settings, facts.pod["metadata"]["namespace"]
    for setting in ("clientNamespaces", *(["meshNamespaces"] if _is_meshed(pod) else [])):
        if namespace not in settings.get(setting, ()):
            return f"the namespace {namespace} is not in {setting}", f"Add it, run pulumi up, and {_REPLACE}"
    wanted = [facts.sidecar, *([ENVOY] if _is_meshed(pod) else []), *([REDIRECT] if is_transparent(pod) else [])]
    if missing := [name for name in wanted if name not in init_containers(pod)]:
        add = (
            "Set registerPods and run pulumi up, or add the sidecars yourself "
            "(docs/how-to/addons/applications.md). Then"
        )
        first = "Only new pods get it:" if settings.get("registerPods") else add
        return f"the pod has no container {missing[0]}", f"{first} {_REPLACE}"
    if _is_meshed(pod) and pod["metadata"].get("labels", {}).get(MESH) != "true":
        return f"the pod has no label {MESH}=true", f"Add it to the pod template if it has the sidecars, and {_REPLACE}"
    if pod_state(pod) == ENDING:
        return "the pod is stopping", "Look at the pod that replaces it"
    states = {each["name"]: each["state"] for each in pod["status"].get("initContainerStatuses", ())}
    if "running" not in states.get(facts.sidecar, ()):
        remedy = f"See why: kubectl -n {namespace} describe pod {pod['metadata']['name']}"
        return f"{facts.sidecar} does not run; the pod: {pod_state(pod)}", remedy
    return f"{facts.sidecar} runs", ""


def _login(facts: Facts) -> tuple[str, str]:
    account = facts.pod["spec"]["serviceAccountName"]
    if not facts.settings["aclEnabled"]:
        return "none is needed, because aclEnabled is false", ""
    if not facts.logins:
        return f"the pod has no token. {_last_line(facts)}", _connect(facts)
    renamed = f", by the annotation consul.hashicorp.com/service-name of the ServiceAccount {account}"
    return f"the pod has a token of the service {facts.service}{renamed if facts.service != account else ''}", ""


def _last_line(facts: Facts) -> str:
    return f"The sidecar says: {facts.log or 'nothing yet'}"


def _connect(facts: Facts) -> str:
    if "jq: error" in facts.log or "needs the annotation" in facts.log:
        return "Correct the pod's annotations, or the port of its probe: docs/how-to/addons/applications.md"
    if facts.pod["spec"].get("hostNetwork"):
        return "Remove hostNetwork: such a pod cannot reach the clients"
    if "mesh sync" in facts.log:
        return _REPAIR_SYNC
    if "may not log in" in facts.log:
        return "Add the ServiceAccount to serviceLogins, where others may have reserved its name, and run pulumi up"
    return (
        f"Allow the pod to reach Kubernetes' API and port {HTTPS_PORT} of the clients, if its namespace has "
        "NetworkPolicies. If it can, run consul-cluster status"
    )


def _check(facts: Facts) -> tuple[str, str]:
    if not facts.entries:
        return f"the catalog has no instance of {facts.service} for the pod. {_last_line(facts)}", _connect(facts)
    entry = min(facts.entries, key=lambda each: len(_failing(each)))
    node, instance, failing = entry["Node"]["Node"], entry["Service"]["ID"], _failing(entry)
    if not failing:
        if all(each["ready"] for each in facts.pod["status"]["containerStatuses"]):
            return f"{instance} is a healthy instance of {facts.service} at {node}", ""
        remedy = f"If the probe is a command, or is redirected, set {CHECK} to a path that shows readiness"
        kinds = {check.get("Type") for check in entry["Checks"]}
        if "pod-readiness" in kinds:
            remedy = _REPAIR_SYNC
        elif "pod-check" in kinds:
            remedy = f"If only ready pods should get traffic, remove the annotation {CHECK}"
        return f"{instance} is healthy at {node}, and gets traffic, but Kubernetes says: {pod_state(facts.pod)}", remedy
    check = failing[0]
    if check["CheckID"].startswith("_service_maintenance:"):
        remedy = "End the maintenance: docs/how-to/addons/workloads.md, Take a pod out"
        return f"{instance} is in maintenance at {node}: {check['Notes']}", remedy
    if check["CheckID"].endswith(":closed"):
        return "the pod has no port, and accepts no connections", f"If it should, add the annotation {PORT}"
    if check.get("Type", "").startswith("pod-") and (outside := _outside_application(facts, instance)):
        return outside
    text = f"the check {check['Name']} of {instance} at {node} is {check['Status']}. {_cause(facts, check)}"
    if not check["ServiceID"] or check["CheckID"].endswith(":sidecar"):
        return text, f"Run consul-cluster status, and read the sidecar's log: {logs(facts.pod, facts.sidecar)}"
    reach = (
        "listens at 127.0.0.1, and for a probe with a port of its own at the pod's address"
        if _is_meshed(facts.pod)
        else "accepts connections from Consul's clients"
    )
    ready = f"Make the application ready (the pod: {pod_state(facts.pod)})"
    return text, f"{ready}. If it is ready, check that it {reach}: docs/how-to/addons/workloads.md"


def _cause(facts: Facts, check: Json) -> str:
    if check.get("Type") == "pod-check":
        return f"Envoy's check of the application fails: {CHECK} = {annotations_of(facts.pod).get(CHECK)}"
    if check.get("Type") == "pod-readiness":
        return "The pod is not ready"
    # The catalog gets an output late if the status stays the same.
    return " ".join(check["Output"].split())[:200] or _last_line(facts)


def _outside_application(facts: Facts, instance: str) -> tuple[str, str] | None:
    """Return why an instance in the mesh is critical, unless the application is the cause."""
    if "ImagePull" in (reason := obstacle(facts.pod)):
        return f"the pod of {instance} cannot start: {reason}", "Correct the image, or make it available to the nodes"
    if _envoy_waits(facts.pod):
        allow = f"Allow the pod to reach port {GRPC_TLS_PORT} of the servers, if its namespace has NetworkPolicies"
        vault = "If Vault is the mesh CA, check it with consul-cluster status"
        return f"the Envoy of {instance} has not started", f"{allow}. {vault}. Envoy's log: {logs(facts.pod, ENVOY)}"
    if pod_state(facts.pod) == READY:
        return f"the pod is ready, but the mesh sync has not made {instance} healthy", _REPAIR_SYNC
    return None


def _envoy_waits(pod: Json) -> bool:
    return any(each["name"] == ENVOY and not each.get("started") for each in pod["status"]["initContainerStatuses"])


def _failing(entry: Json) -> list[Json]:
    """Return the checks that do not pass, those first that somebody has intended."""
    failing = (check for check in entry["Checks"] if check["Status"] != "passing")
    return sorted(failing, key=lambda check: not re.search("^_service_maintenance:|:closed$", check["CheckID"]))


def _outside_mesh(facts: Facts, upstream: Upstream) -> tuple[str, str]:
    if upstream.proxies and (ports := upstream.open_ports) and facts.called_port in (None, *ports):
        return f"{upstream.name} is in the mesh, and the pod can connect only to its open ports {[*ports]}", ""
    if upstream.proxies:
        return f"{upstream.name} is in the mesh, and the pod is not", _add_upstream(facts, upstream)
    if not upstream.instances:
        return f"{upstream.name} has no healthy instance", _explain_upstream(upstream)
    return f"{upstream.name} is outside the mesh. Healthy instances: {upstream.instances}", ""


def _doubt(upstream: Upstream) -> str:
    unknown = not upstream.instances and _is_plain(upstream)
    return f"Check the name: {upstream.name} has no healthy instance. " if unknown else ""


def _add_upstream(facts: Facts, upstream: Upstream) -> str:
    add = f"{_doubt(upstream)}Add {upstream.name}:PORT to the annotation"
    if facts.settings.get("registerPods") and _is_meshed(facts.pod):
        return f"{add} {UPSTREAMS} (docs/how-to/addons/upstreams.md), and {_REPLACE}"
    return f"{add} {MESH}, {_REPLACE}, and connect to 127.0.0.1:PORT"


def _explain_upstream(upstream: Upstream) -> str:
    return f"Check the name, and run this command for a pod of {upstream.name}"


def _is_outside_mesh(upstream: Upstream) -> bool:
    return upstream.instances > 0 and not upstream.proxies


def _is_plain(upstream: Upstream) -> bool:
    """Return whether the calls go to the service of this name, not to a peer or another service."""
    return all(target["Service"] == upstream.name and not target.get("Peer") for target in upstream.targets)


def _declared(facts: Facts, upstream: Upstream) -> tuple[str, str]:
    address = " or ".join(addresses_of(facts.pod, upstream.name))
    if not address and is_transparent(facts.pod):
        return transparent_step(facts, upstream)
    if facts.route:
        return f"the pod lists {upstream.name}, so its transparent proxy does not route there", f"Connect to {address}"
    if not address:
        return f"{upstream.name} is not in the annotation {UPSTREAMS} or {MESH}", _add_upstream(facts, upstream)
    aliases = {name for each in facts.pod["spec"].get("hostAliases", ()) for name in each["hostnames"]}
    if (host := address.partition(":")[0]) not in {*aliases, "127.0.0.1"}:
        first = "Only new pods get it:" if facts.settings.get("registerPods") else "Add it to hostAliases, and"
        return f"the pod has no host alias {host}", f"{first} {_REPLACE}. See docs/how-to/addons/upstreams.md"
    if _is_outside_mesh(upstream) and _is_plain(upstream):
        return (
            f"{upstream.name} is not in the mesh",
            f"Add the annotation {MESH} to its pods, or connect to it directly",
        )
    # The terminating gateway stays a healthy endpoint of a service that has lost its instances.
    if upstream.name in facts.settings.get("terminatingGateway", ()) and _is_plain(upstream) and not upstream.instances:
        return no_healthy_instance(upstream.name, facts.settings)
    return f"the application must connect to {upstream.name} at {address}", ""


def no_healthy_instance(service: str, settings: Json) -> tuple[str, str]:
    """Return the text and the remedy for a service behind a gateway that has no healthy instance."""
    remedy = "Check the name, and that the service is registered and ready"
    if settings.get("serviceNamespaceSuffix"):
        remedy += ". With serviceNamespaceSuffix, a Service has the name NAME-NAMESPACE"
    return f"{service} has no healthy instance", remedy


def intention_step(caller: str, upstream: Upstream) -> tuple[str, str]:
    """Return the text and the remedy of the step that judges the intentions for a caller."""
    texts: list[str] = []
    for service, intention in upstream.intentions.items():
        if intention is None:
            remedy = f"Add {caller} to the list {service} of the setting intentions, and run pulumi up"
            if team := upstream.teams.get(service):
                remedy = (
                    f"Add {caller} to the intentions of {service} in a ConfigMap in {team}: "
                    "docs/how-to/addons/team-rules.md"
                )
            return f"no intention allows {caller} to connect to {service}", _doubt(upstream) + remedy
        named = f"{intention['SourceName']} => {intention['DestinationName']}"
        if intention.get("Action") == "deny":
            team = upstream.teams.get(intention["DestinationName"])
            where = (
                f" in its ConfigMap in {team}: docs/how-to/addons/team-rules.md"
                if team
                else ": docs/how-to/addons/intentions.md"
            )
            return f"{named} denies the connection", f"Change this intention{where}"
        allowed = "only some HTTP requests" if intention.get("Permissions") else "the connection"
        texts.append(f"{named} allows {allowed}")
    return "; ".join(texts) or "the peer decides", ""


def endpoints_step(pod: Json, upstream: Upstream) -> tuple[str, str]:
    """Return the text and the remedy of the step that judges the instances that a pod's Envoy knows."""
    read_log = f"Read Envoy's log: {logs(pod, ENVOY)}"
    if upstream.envoy_clusters is None:
        return f"Envoy does not answer; the pod: {pod_state(pod)}", read_log
    clusters = [each for each in upstream.envoy_clusters if _leads_to(each["name"], upstream)]
    if not clusters:
        return f"Envoy has no configuration for {upstream.name}", f"{read_log}. Then run consul-cluster status"
    states = [host["health_status"] for each in clusters for host in each.get("host_statuses", ())]
    healthy = states.count({"eds_health_status": "HEALTHY"})
    text = f"{healthy} of the {len(states)} instances of {upstream.name} that Envoy knows are healthy"
    if healthy:
        return text, ""
    if any(state.get("failed_outlier_check") for state in states):
        remedy = f"Allow connections to port {MESH_PORT} of {upstream.name}, and read its logs"
        return f"{text}, because requests have failed", remedy
    return text, f"Run this command for a pod of {upstream.name}" if states else _explain_upstream(upstream)


def _leads_to(cluster: str, upstream: Upstream) -> bool:
    """Return whether a cluster of Envoy is one of the upstream's. Consul may put a prefix with ~ before the name."""
    name = cluster.rpartition("~")[2]
    return any(
        name.startswith(f"{target['Service']}.default.{target['Peer']}.")
        if target.get("Peer")
        else name == target["Name"]
        for target in upstream.targets
    )
