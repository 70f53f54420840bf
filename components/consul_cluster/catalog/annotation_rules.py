"""The annotations with which a pod describes its service, and their rules as CEL expressions. Pure.

https://kubernetes.io/docs/reference/using-api/cel/. scripts/annotations.jq reads the values that these rules accept.
They use only functions of Kubernetes 1.30: an error in them would hide the message that a later version is needed.
"""

import json
import re
from collections.abc import Iterator, Sequence

from consul_cluster.catalog.cel import (
    PREFIX,
    Validation,
    annotation_rule,
    items_of,
    list_errors,
    matches,
    plain_items,
    rule,
    text_errors,
    unknown_annotations,
)
from consul_cluster.catalog.containers import running_containers
from consul_cluster.consul.agent_config import MESH_PORT, STATUS_PORT
from consul_cluster.consul.name_owners import Owners, external_names
from consul_cluster.identity import AGENT, ENVOY
from consul_cluster.naming import Naming
from consul_cluster.settings.kubernetes_syntax import LABEL

ANNOTATIONS = ("port", "check", "tags", "meta", "mesh", "upstreams")
PORT = f"{PREFIX}port"
CHECK = f"{PREFIX}check"
MESH = f"{PREFIX}mesh"
UPSTREAMS = f"{PREFIX}upstreams"
OPEN_PORTS = f"{PREFIX}open-ports"
ENVOY_RESOURCES = f"{PREFIX}envoy-resources"

TRANSPARENT = "transparent"
"""The item of MESH that asks for a transparent proxy."""

CONTAINERS = f"{PREFIX}containers"
"""The annotation in which the admission policy describes the pod's containers: containers.py."""

CHART_INJECT = "consul.hashicorp.com/connect-inject"
"""The annotation by which the official chart adds Envoy. It has no effect here."""
_OF_THE_CHART = (CHART_INJECT, "consul.hashicorp.com/connect-service-upstreams")

OWN_ANNOTATIONS = "object.metadata.?annotations.orValue({})"
"""The expression for the annotations of an object itself, not those of its pod template."""

PORT_NUMBER = "([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"

# In the path; a query may have any %.
_BROKEN_ESCAPE = "^[^?]*%[0-9a-fA-F]?([^0-9a-fA-F]|$)"

# An environment variable has at most 128 KiB, and a character up to 4 bytes.
_MOST_CHARACTERS = 30000

# Consul allows 64 pairs (validateMetadata in agent/structs/structs.go), and the sidecar adds two.
_MOST_PAIRS = 62

# The rules apply to a pod, and to the pod template of a workload, so that its author sees the message.
_POD = "object.spec.?jobTemplate.spec.template.orValue(object.spec.?template.orValue(object))"
_HAS_PORT = f"'{PORT}' in variables.annotations"
_REGISTERS = "variables.registers"

# Each upstream is compared with each other, and Kubernetes limits the cost of an expression.
_MOST_UPSTREAMS = 50


def joins_mesh(annotations: str) -> str:
    """Return the expression for whether the map of a pod's annotations asks for the mesh."""
    return f"string({annotations}[?'{MESH}'].orValue('false')).trim().lowerAscii() != 'false'"


def is_transparent(annotations: str) -> str:
    """Return the expression for whether the map of a pod's annotations asks for a transparent proxy."""
    return f"{items_of(annotations, MESH)}.exists(item, item.lowerAscii() == '{TRANSPARENT}')"


def is_in(namespaces: Sequence[str]) -> str:
    """Return the expression for whether the object is in one of the namespaces."""
    return f"request.namespace in {json.dumps([*namespaces])}"


def named_upstreams(annotations: str, cluster_domain: str) -> str:
    """Return the expression for the well-formed items of UPSTREAMS, each a list of the host's labels and the port."""
    items = items_of(annotations, UPSTREAMS)
    host = rf"{LABEL}(\.{LABEL}(\.svc(\.{re.escape(cluster_domain)})?)?)?"
    formed = matches("item", f"{host} *: *{PORT_NUMBER}")
    return f"{items}.map(item, {formed}, item.split(':')[0].trim().split('.') + [item.split(':')[1].trim()])"


CHANGES_PODS = f"oldObject == null || {_POD} != {_POD.replace('object', 'oldObject')}"
"""Whether a request creates an object or changes its pod template. Nothing else may be refused, such as scaling."""


def variables(cluster_domain: str) -> dict[str, str]:
    """Return the expressions that the rules use by name. Each may use those before it."""
    last = "item.split('=')[size(item.split('=')) - 1].trim()"
    return {
        "pod": _POD,
        "annotations": "variables.pod.?metadata.annotations.orValue({})",
        "account": "variables.pod.spec.?serviceAccountName.orValue('default')",
        "meshed": joins_mesh("variables.annotations"),
        "transparent": is_transparent("variables.annotations"),
        "registers": f"{_HAS_PORT} || variables.meshed",
        **{name: f"string(variables.annotations[?'{PREFIX}{name}'].orValue(''))" for name in ANNOTATIONS},
        "containers": running_containers("variables.pod.spec"),
        "hasEnvoy": f"variables.containers.exists(each, each.name == '{ENVOY}')",
        "numbers": f"{plain_items('port')}.map(item, {last}).map(item, {port_number('item')})",
        "checked": "(variables.check.trim().lowerAscii().split('/')[0] + ':').split(':')[1]",
        "listened": f"variables.numbers + [{port_number('variables.checked')}] + {_declared_ports()}",
        "meshItems": f"{plain_items('mesh')}.filter(item, item.lowerAscii() != '{TRANSPARENT}')",
        "local": f"{plain_items('mesh')}.map(item, item.contains(':'), item.split(':').map(part, part.trim()))",
        "named": named_upstreams("variables.annotations", cluster_domain),
    }


def _declared_ports() -> str:
    """Return the expression for the TCP ports that the containers declare, or at which Kubernetes probes them."""
    declared = "each.?ports.orValue([]).map(port, port.?protocol.orValue('TCP') == 'TCP', string(port.containerPort))"
    probed = ", ".join(
        f"string(each.?{probe}Probe.{handler}.port.orValue(0))"
        for probe in ("startup", "readiness", "liveness")
        for handler in ("httpGet", "tcpSocket", "grpc")
    )
    # Kubernetes 1.30 cannot flatten a list.
    return f"variables.containers.map(each, ({declared} + [{probed}]).join(' ')).join(' ').split(' ')"


def errors(naming: Naming, mesh_namespaces: Sequence[str], owners: Owners) -> Iterator[Validation]:
    """Yield the validations without which a pod could not register."""
    yield from text_errors(ANNOTATIONS, _MOST_CHARACTERS)
    ports = plain_items("port")
    single = matches("variables.port.trim()", PORT_NUMBER)
    named = f"{ports}.all(item, {matches('item', f'{LABEL} *= *{PORT_NUMBER}')} || {_is_port_name('item')})"
    same = "item.split('=')[0].trim() == other.split('=')[0].trim()"
    distinct = (
        f"{ports}.all(item, {ports}.exists_one(other, {same})) "
        "&& variables.numbers.all(item, variables.numbers.exists_one(other, other == item))"
    )
    yield annotation_rule(
        "port",
        f"!({_HAS_PORT}) || {single} || size({ports}) > 0 && {named} && {distinct}",
        "a number from 1 to 65535, the name of a port of a container, or different ports with lower-case names, "
        "such as http=8080, metrics=9090",
    )
    formed = matches(
        "variables.check.trim().lowerAscii()", f"tcp(:{LABEL})?|(https?|grpc)?(:{LABEL})?(/|/[!-.0-~][!-~]*)?"
    )
    yield annotation_rule(
        "check",
        f"{formed} && ({matches('variables.checked', f'|{PORT_NUMBER}')} || {_is_port_name('variables.checked')})",
        "a path such as /health, or tcp, or grpc; with another port or TLS, such as :9090/health or https:8443/health. "
        "A port is a number, or the name of a port of a container",
    )
    yield annotation_rule(
        "check",
        f"!variables.check.matches({json.dumps(_BROKEN_ESCAPE)})",
        "a path in which two hexadecimal digits follow each %. For the sign itself, write %25",
    )
    yield from list_errors(_MOST_PAIRS)
    unusable = matches("variables.account", f"default|{naming.reserved_services}")
    yield rule(
        f"!({_REGISTERS}) || {matches('variables.account', LABEL)} && !{unusable}",
        f"'serviceAccountName = ' + variables.account + ' cannot be used with Consul: it is the name of "
        f"the service; allowed: at most 63 lower-case letters, digits and -, but not default, {AGENT}, "
        f"{naming.login} or NAME-sidecar-proxy. Create one: kubectl create serviceaccount NAME'",
    )
    yield rule(
        f"!({_REGISTERS}) || !(variables.account in {external_names(owners)})",
        "'serviceAccountName = ' + variables.account + ' cannot be used with Consul: it is the name of the service, "
        "and the setting externalServices reserves it. Use another ServiceAccount'",
    )
    yield from _mesh_errors(naming, mesh_namespaces)


def _mesh_errors(naming: Naming, namespaces: Sequence[str]) -> Iterator[Validation]:
    """Yield the validations without which a pod could not join the mesh, or would only seem to."""
    yield rule(
        f"!variables.meshed || {is_in(namespaces)}",
        f"'annotation {MESH} cannot be used in the namespace ' + request.namespace + ': add it to the setting "
        f"meshNamespaces of the Consul cluster in the namespace {naming.namespace}'",
    )
    yield rule(
        "!variables.meshed || !variables.pod.spec.?hostNetwork.orValue(false)",
        f"'hostNetwork = true cannot be used with the annotation {MESH}: the whole node could use its upstreams'",
    )
    envoys = f"{MESH_PORT}|{STATUS_PORT}"
    yield annotation_rule(
        "port",
        f"!variables.meshed || !variables.numbers.exists(item, {matches('item', envoys)})",
        f"in the mesh any ports but {MESH_PORT} and {STATUS_PORT}, which Envoy uses",
    )
    upstreams = "variables.meshItems"
    port = "item.split(':')[1].trim()"
    # A check of Envoy's own ports would pass although the application is dead.
    checked = port_number("variables.checked")
    yield annotation_rule(
        "check",
        f"!variables.meshed || !{matches(checked, envoys)} && !{upstreams}.exists(item, item.contains(':') "
        f"&& {port} != '' && {port} == {checked})",
        f"in the mesh a port of the application, but not {MESH_PORT}, {STATUS_PORT} or that of an upstream",
    )
    counted = f"(variables.transparent || size({upstreams}) > 0) && size({upstreams}) <= {_MOST_UPSTREAMS}"
    formed = f"{matches('item', f'{LABEL} *: *{PORT_NUMBER}')} && int({port}) >= 1024"
    reserved = matches("item", f"({naming.reserved_services}) *:.*")
    free = f"!{matches(port, envoys)} && !({port} in variables.numbers) && !{reserved}"
    same = f"{port} == other.split(':')[1].trim()"
    yield annotation_rule(
        "mesh",
        f"!variables.meshed || variables.mesh.trim().lowerAscii() == 'true' || {counted} "
        f"&& {upstreams}.all(item, {formed} && {free}) && {upstreams}.all(item, {upstreams}.exists_one(other, {same}))",
        f"true, false, {TRANSPARENT}, or at most {_MOST_UPSTREAMS} services that the pod calls, each with its own port "
        f"at 127.0.0.1, such as db:5432, cache:6379. A port is from 1024 to 65535, and is not {MESH_PORT}, "
        f"{STATUS_PORT} or that of {PORT}. A service is not {AGENT}, {naming.login} or NAME-sidecar-proxy",
    )
    yield from _named_upstream_errors(naming)
    # The policy that adds Envoy fails open, and the pod's ports would be open too.
    yield rule(
        f"!variables.meshed || request.kind.kind != 'Pod' || object.metadata.?labels[?'{MESH}'].orValue('') == 'true'",
        f"'the pod has the annotation {MESH}, but has no Envoy, or not the label of that name: try again when pulumi "
        "up has ended. If you add sidecars yourself, use those of mesh_sidecar, with its labels. If the pod is a "
        "copy of another, keep that label, or remove the containers and volumes consul-*'",
    )
    # The label closes the pod's ports.
    yield rule(
        f"!({joins_mesh('variables.pod.?metadata.labels.orValue({})')}) || variables.meshed || variables.hasEnvoy",
        f"'label {MESH} cannot be used: it closes the ports of the pod, and adds no Envoy. Write it as an annotation'",
    )
    yield rule(
        "variables.meshed || variables.mesh == '' || !variables.hasEnvoy",
        f"'annotation {MESH} = false cannot be used with the container {ENVOY}. If the pod is a copy of another, "
        f"remove the containers and volumes consul-*, and the label {MESH}'",
    )


def _named_upstream_errors(naming: Naming) -> Iterator[Validation]:
    """Yield the validations without which a call by a usual name would miss its upstream."""
    yield rule(
        "variables.meshed || variables.upstreams.trim() == ''",
        f"'annotation {UPSTREAMS} cannot be used outside the mesh: add the annotation {MESH}: \"true\"'",
    )
    port, services = "item[size(item) - 1]", "(variables.named + variables.local)"
    # A service may appear again with the same host and another port.
    clashes = f"size(other) != size(item) || other[1] != item[1] && size(item) > 2 || other[size(other) - 1] == {port}"
    yield annotation_rule(
        "upstreams",
        f"size(variables.named) == size({plain_items('upstreams')}) && size({services}) <= {_MOST_UPSTREAMS} "
        f"&& variables.named.all(item, !{matches('item[0]', naming.reserved_services)} "
        f"&& !({port} in ['{MESH_PORT}', '{STATUS_PORT}']) && !variables.local.exists(other, other[0] == item[0]) "
        f"&& variables.named.exists_one(other, other[0] == item[0] && ({clashes})))",
        "the names and ports that the application calls, such as db:5432, api:80, cart.billing:80: SERVICE:PORT or "
        f"SERVICE.NAMESPACE:PORT. A service is here or in {MESH}, with one name, and once for each of its ports; "
        f"at most {_MOST_UPSTREAMS} in all. "
        f"A port is not {MESH_PORT} or {STATUS_PORT}. A service is not {AGENT}, {naming.login} or NAME-sidecar-proxy",
    )
    # A copy of a pod keeps its aliases, while Envoy takes each address from the position in the annotation.
    aliases = "variables.pod.spec.?hostAliases.orValue([]).filter(each, each.ip.startsWith('127.0.1.'))"
    ours = "each.?hostnames.orValue([]).exists(name, name.contains('.svc.'))"
    aliased = f"{aliases}.map(each, {ours}, string(each.hostnames[0].split('.')[0] + ' ' + each.ip))"
    wanted = "names.map(name, name + ' 127.0.1.' + string(names.indexOf(name) + 1))"
    fits = f"[variables.named.map(item, string(item[0]))].all(names, sets.equivalent({aliased}, {wanted}))"
    yield rule(
        f"request.kind.kind != 'Pod' || size({aliased}) == 0 || {fits}",
        f"'hostAliases do not fit the annotation {UPSTREAMS}, so calls would reach other services. If the pod is a "
        "copy of another, remove its aliases of 127.0.1.*, and the containers and volumes consul-*'",
    )
    yield _shared_port("named", UPSTREAMS, "cannot be used")


def _shared_port(upstreams: str, annotation: str, verdict: str) -> Validation:
    """Return the validation that the application listens at no port of an upstream. Linux would refuse the second."""
    shared = f"variables.{upstreams}.filter(item, item[size(item) - 1] in variables.listened)"
    return rule(
        f"!variables.meshed || size({shared}) == 0",
        f"{shared}.map(item, 'annotation {annotation}: the port ' + item[size(item) - 1] + ' of ' + item[0] + "
        f"' {verdict}: the pod itself listens at it, and Envoy would take it first. Change one of the two ports. Or "
        f"remove the upstream, and write {MESH}: {TRANSPARENT}, which needs NET_ADMIN: "
        "docs/how-to/addons/transparent-proxy.md')[0]",
    )


def warnings() -> Iterator[Validation]:
    """Yield the validations that find likely mistakes. Such a pod may be meant for a cluster of a later version."""
    known = [*(f"{PREFIX}{name}" for name in ANNOTATIONS), OPEN_PORTS, ENVOY_RESOURCES]
    yield unknown_annotations(known, CONTAINERS)
    own = OWN_ANNOTATIONS
    yield rule(
        f"{_REGISTERS} || !{known}.exists(key, key != '{MESH}' && (key in variables.annotations || key in {own}))",
        f"'no pod is registered with Consul: the pod, or the pod template, needs the annotation {PORT}'",
    )
    yield rule(
        f"variables.meshed || !({joins_mesh(own)})",
        f"'no pod is in the mesh: the pod template needs the annotation {MESH}'",
    )
    labelled = f"{known}.filter(key, key != '{MESH}' && key in variables.pod.?metadata.labels.orValue({{}}))"
    yield rule(f"size({labelled}) == 0", f"'label ' + {labelled}[0] + ' is ignored: write it as an annotation'")
    left = f"{[*_OF_THE_CHART]}.filter(key, variables.annotations[?key].orValue('false') != 'false')"
    yield rule(
        f"variables.meshed || size({left}) == 0",
        f"'annotation ' + {left}[0] + ' is ignored, and the pod gets no Envoy: use the annotation {MESH}'",
    )
    yield _shared_port("local", MESH, "may not work")
    unfollowed = (
        "variables.containers.filter(each, each.?readinessProbe.exec.hasValue() "
        "|| each.?readinessProbe.httpGet.host.hasValue() || each.?readinessProbe.tcpSocket.host.hasValue())"
    )
    yield rule(
        f"!({_HAS_PORT}) || variables.meshed || variables.check.trim() != '' || size({unfollowed}) == 0",
        f"'Consul cannot follow the readiness probe of the container ' + string({unfollowed}[0].name) + ', which has "
        f"a command or a host, so the pod gets calls while it is not ready. Set the annotation {CHECK}'",
    )


def _is_port_name(text: str) -> str:
    """Return the expression for whether a container has a port with this name."""
    return f"size({_ports_named(text)}) > 0"


def port_number(port: str, containers: str = "variables.containers") -> str:
    """Return the expression for the number of a port that may be given by its name, as a string."""
    return f"({_ports_named(port, containers)} + [{port}])[0]"


def _ports_named(text: str, containers: str = "variables.containers") -> str:
    found = f"each.?ports.orValue([]).filter(port, port.?name.orValue(' ') == {text})"
    numbers = f"{containers}.map(each, {found}).filter(ports, size(ports) > 0)"
    return f"{numbers}.map(ports, string(ports[0].containerPort))"
