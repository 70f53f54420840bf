"""The rules for the annotations with which a pod describes its service, as CEL expressions. Pure.

https://kubernetes.io/docs/reference/using-api/cel/. scripts/annotations.jq reads the values that these rules accept.
They use only functions of Kubernetes 1.30: an error in them would hide the message that a later version is needed.
"""

from collections.abc import Iterator

from consul_cluster.addons.catalog.cel import (
    OWN_ANNOTATIONS,
    Part,
    annotation,
    annotation_rule,
    constant,
    distinct,
    items,
    list_errors,
    matches,
    may_use,
    owner_constants,
    rule,
    text_errors,
    unknown_annotations,
    variable,
)
from consul_cluster.addons.syncs.program.annotations import (
    CHART_INJECT,
    CHECK,
    CONTAINERS,
    ENVOY_RESOURCES,
    MESH,
    OPEN_PORTS,
    PORT,
    PORT_NUMBER,
    PREFIX,
    SIDECAR_ANNOTATIONS,
)
from consul_cluster.addons.syncs.program.name_owners import Owners, external_names
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.settings.kubernetes_syntax import LABEL

_OF_THE_CHART = (CHART_INJECT, "consul.hashicorp.com/connect-service-upstreams")

# In the path; a query may have any %.
_BROKEN_ESCAPE = "^[^?]*%[0-9a-fA-F]?([^0-9a-fA-F]|$)"

# An environment variable has at most 128 KiB, and a character up to 4 bytes.
_MOST_CHARACTERS = 30000

# Consul allows 64 pairs (validateMetadata in agent/structs/structs.go), and the sidecar adds two.
_MOST_PAIRS = 62

POD = "object.spec.?jobTemplate.spec.template.orValue(object.spec.?template.orValue(object))"
"""The expression for a pod, or for the pod template of a workload, so that its author sees the message."""

CHANGES_PODS = "\n|| ".join(
    ["oldObject == null"]
    + [
        f"{part}\n  != {part.replace('object', 'oldObject')}"
        for part in (POD, f"{OWN_ANNOTATIONS}[?'{MESH}'].orValue('')")
    ]
)
"""Whether a request creates an object, or changes its pod template or its own annotation MESH. Nothing else may be
refused, such as scaling."""

# The workload is judged instead, so one that Kubernetes has admitted can always replace its pods.
_OF_WORKLOAD = (
    "object.metadata.?ownerReferences.orValue([])"
    ".exists(owner, owner.kind in ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'])"
)


def joins_mesh(annotations: str) -> str:
    """Return the expression for whether the map of a pod's annotations asks for the mesh."""
    return f"string({annotations}[?'{MESH}'].orValue('false')).trim().lowerAscii() != 'false'"


def port_number(port: str) -> str:
    """Return the expression for the number of a port that may be given by its name, as a string."""
    return f"{port} in variables.portNames ? variables.namedPorts[variables.portNames.indexOf({port})][1] : {port}"


def pod_variables(pod: str) -> Iterator[Part]:
    """Yield the variables that read the annotations and the containers. `pod` is the expression for the pod."""
    yield variable("pod", pod)
    yield variable("annotations", "variables.pod.?metadata.annotations.orValue({})")
    yield variable("labels", "variables.pod.?metadata.labels.orValue({})")
    yield from (annotation(name, PREFIX + name) for name in SIDECAR_ANNOTATIONS)
    yield variable("account", "variables.pod.spec.?serviceAccountName.orValue('default')")
    yield variable("hasPort", f"'{PORT}' in variables.annotations")
    yield variable("meshed", joins_mesh("variables.annotations"))
    yield variable("registers", "variables.hasPort || variables.meshed")
    yield variable(
        "containers",
        """
        // Those that run as long as the pod.
        variables.pod.spec.containers
        + variables.pod.spec.?initContainers.orValue([]).filter(each, each.?restartPolicy.orValue('') == 'Always')
        """,
    )
    yield variable(
        "namedPorts",
        """
        // Each is [NAME, NUMBER]. Kubernetes 1.30 cannot flatten a list, except by join and split.
        variables.containers
          .map(each, each.?ports.orValue([])
            .map(port, has(port.name), string(port.name) + '=' + string(port.containerPort)).join(' '))
          .join(' ').split(' ').map(port, port != '', port.split('='))
        """,
    )
    yield variable("portNames", "variables.namedPorts.map(port, port[0])")
    yield items("portItems", "variables.port")
    yield variable(
        "portNumbers",
        f"""
        variables.portItems.map(item, item.split('=')).map(parts, parts[size(parts) - 1].trim())
          .map(port, {port_number("port")})
        """,
    )
    yield variable("checkPort", "(variables.check.trim().lowerAscii().split('/')[0] + ':').split(':')[1]")
    yield variable("checkPortNumber", port_number("variables.checkPort"))


def errors(naming: Naming, owners: Owners) -> Iterator[Part]:
    """Yield the validations without which a pod could not register."""
    yield from text_errors(SIDECAR_ANNOTATIONS, _MOST_CHARACTERS)
    yield variable("singlePort", matches("variables.port.trim()", PORT_NUMBER))
    yield variable(
        "portsFormed",
        f"""
        size(variables.portItems) > 0 && variables.portItems.all(item, item in variables.portNames
          || {matches("item", f"{LABEL} *= *{PORT_NUMBER}")})
        """,
    )
    yield variable("portKeys", "variables.portItems.map(item, item.split('=')[0].trim())")
    yield annotation_rule(
        "port",
        f"""
        !variables.hasPort || variables.singlePort || variables.portsFormed
        && {distinct("variables.portKeys")}
        && {distinct("variables.portNumbers")}
        """,
        "a number from 1 to 65535, the name of a port of a container, or different ports with lower-case names, "
        "such as http=8080, metrics=9090",
    )
    check = f"tcp(:{LABEL})?|(https?|grpc)?(:{LABEL})?(/|/[!-.0-~][!-~]*)?"
    yield annotation_rule(
        "check",
        f"""
        {matches("variables.check.trim().lowerAscii()", check)}
        && (variables.checkPort == '' || variables.checkPort in variables.portNames
          || {matches("variables.checkPort", PORT_NUMBER)})
        """,
        "a path such as /health, or tcp, or grpc; with another port or TLS, such as :9090/health or https:8443/health. "
        "A port is a number, or the name of a port of a container",
    )
    yield annotation_rule(
        "check",
        f"!variables.check.matches(r'{_BROKEN_ESCAPE}')",
        "a path in which two hexadecimal digits follow each %. For the sign itself, write %25",
    )
    yield from list_errors(_MOST_PAIRS)
    yield rule(
        f"""
        !variables.registers || {matches("variables.account", LABEL)}
        && !{matches("variables.account", f"default|{naming.reserved_services}")}
        """,
        f"'serviceAccountName = ' + variables.account + ' cannot be used with Consul: it is the name of "
        f"the service; allowed: at most 63 lower-case letters, digits and -, but not default, {AGENT}, "
        f"{naming.login} or NAME-sidecar-proxy. Create one: kubectl create serviceaccount NAME'",
    )
    yield constant("externalServices", external_names(owners))
    yield rule(
        "!variables.registers || !(variables.account in variables.externalServices)",
        "'serviceAccountName = ' + variables.account + ' cannot be used with Consul: it is the name of the service, "
        "and the setting externalServices reserves it. Use another ServiceAccount'",
    )
    yield from owner_constants(owners)
    # Outside the mesh, such a pod runs, and only is not registered.
    yield rule(
        f"!variables.meshed || {may_use('variables.account')}",
        "'serviceAccountName = ' + variables.account + ' cannot be used in the mesh: it is the name of the service, "
        "and the setting serviceLogins reserves it for another namespace. Use another ServiceAccount'",
    )
    yield from _silent_mistakes()


def _silent_mistakes() -> Iterator[Part]:
    """Yield the validations without which a pod would run, but be open, or get traffic while it is not ready."""
    yield rule(
        f"variables.meshed || !({joins_mesh(OWN_ANNOTATIONS)}) || {_OF_WORKLOAD}",
        f"'annotation {MESH} cannot be used on the workload: its pods would stay open, and outside the mesh. Move it "
        "to the pod template'",
    )
    yield variable(
        "unfollowed",
        """
        variables.containers.filter(each, each.?readinessProbe.exec.hasValue()
          || each.?readinessProbe.httpGet.host.hasValue() || each.?readinessProbe.tcpSocket.host.hasValue())
        """,
    )
    yield rule(
        "!variables.hasPort || variables.meshed || variables.check.trim() != '' || size(variables.unfollowed) == 0\n"
        f"|| {_OF_WORKLOAD}",
        "'the readiness probe of the container ' + string(variables.unfollowed[0].name) + ' cannot be used: it has a "
        f"command or a host, so Consul would send traffic to a pod that is not ready. Set the annotation {CHECK} to a "
        "path that shows readiness, or to tcp'",
    )


def warnings() -> Iterator[Part]:
    """Yield the validations that find likely mistakes. Such a pod may be meant for a cluster of a later version."""
    known = [*(f"{PREFIX}{name}" for name in SIDECAR_ANNOTATIONS), OPEN_PORTS, ENVOY_RESOURCES]
    yield from unknown_annotations(known, CONTAINERS)
    yield constant("optionKeys", [key for key in known if key != MESH])
    yield variable("ownAnnotations", OWN_ANNOTATIONS)
    yield rule(
        """
        variables.registers
        || !variables.optionKeys.exists(key, key in variables.annotations || key in variables.ownAnnotations)
        """,
        f"'no pod is registered with Consul: the pod, or the pod template, needs the annotation {PORT}'",
    )
    yield variable("labelledKeys", "variables.optionKeys.filter(key, key in variables.labels)")
    yield rule(
        "size(variables.labelledKeys) == 0",
        "'label ' + variables.labelledKeys[0] + ' is ignored: write it as an annotation'",
    )
    yield variable(
        "chartKeys",
        f"""
        {[*_OF_THE_CHART]}
          .filter(key, variables.annotations[?key].orValue('false') != 'false')
        """,
    )
    yield rule(
        "variables.meshed || size(variables.chartKeys) == 0",
        f"'annotation ' + variables.chartKeys[0] + ' is ignored, and the pod gets no Envoy: use the annotation {MESH}'",
    )
