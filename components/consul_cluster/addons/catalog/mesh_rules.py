"""The variables that read the annotations of a pod in the mesh, and the rules for its ports and upstreams. Pure.

They use the variables of annotation_rules.py, and only functions of Kubernetes 1.30.
"""

import re
from collections.abc import Iterator, Sequence

from consul_cluster.addons.catalog.annotation_rules import joins_mesh, port_number
from consul_cluster.addons.catalog.cel import (
    Part,
    annotation,
    annotation_rule,
    constant,
    distinct,
    items,
    matches,
    rule,
    variable,
)
from consul_cluster.addons.mesh.names import ENVOY, MESH_PORT, STATUS_PORT
from consul_cluster.addons.syncs.program.annotations import (
    ENVOY_RESOURCES,
    MESH,
    OPEN_PORTS,
    PORT,
    PORT_NUMBER,
    TRANSPARENT,
    UPSTREAMS,
)
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.settings.kubernetes_syntax import LABEL

# Each upstream is compared with each other, and Kubernetes limits the cost of an expression.
MOST_UPSTREAMS = 50

# As in the settings, memory needs a unit unless it is a megabyte or more.
_CPU = r"[0-9]{1,2}|[0-9]{0,2}\.[0-9]{1,3}|[0-9]{1,5}m"
_MEMORY = r"([0-9]{1,6}|[0-9]{0,6}\.[0-9]{1,3})[MG]i?|[0-9]{4,9}(k|Ki)|[0-9]{7,12}|[0-9]{1,4}e[6-9]"
_AMOUNT = rf"(requests|limits)\.(cpu *= *({_CPU})|memory *= *({_MEMORY}))"


def mesh_variables(cluster_domain: str) -> Iterator[Part]:
    """Yield the variables that the rules and the patches of the mesh share."""
    yield constant("envoyPorts", [str(MESH_PORT), str(STATUS_PORT)])
    yield variable("hasEnvoy", f"variables.containers.exists(each, each.name == '{ENVOY}')")
    yield items("meshItems", "variables.mesh")
    yield variable("transparent", f"variables.meshItems.exists(item, item.lowerAscii() == '{TRANSPARENT}')")
    yield variable(
        "localUpstreams",
        """
        // Each is [SERVICE, PORT].
        variables.meshItems.map(item, item.contains(':'), item.split(':').map(part, part.trim()))
        """,
    )
    yield items("upstreamItems", "variables.upstreams")
    host = rf"{LABEL}(\.{LABEL}(\.svc(\.{re.escape(cluster_domain)})?)?)?"
    yield variable(
        "namedUpstreams",
        f"""
        // Each is a list of the host's labels and the port. Malformed items are left out.
        variables.upstreamItems
          .filter(item, {matches("item", f"{host} *: *{PORT_NUMBER}")})
          .map(item, item.split(':')[0].trim().split('.') + [item.split(':')[1].trim()])
        """,
    )
    yield variable("upstreamNames", "variables.namedUpstreams.map(item, item[0])")
    yield annotation("openPorts", OPEN_PORTS)
    yield items("openPortItems", "variables.openPorts")
    yield variable("openPortNumbers", f"variables.openPortItems.map(port,\n  {port_number('port')})")
    yield annotation("envoyResources", ENVOY_RESOURCES)
    yield items("envoyResourceItems", "variables.envoyResources")
    yield variable(
        "envoyAmounts",
        f"""
        // Each is [KEY, AMOUNT]. Malformed items are left out.
        variables.envoyResourceItems
          .filter(item, {matches("item", _AMOUNT)})
          .map(item, item.split('=').map(part, part.trim()))
        """,
    )
    yield from _listened_ports()


def _listened_ports() -> Iterator[Part]:
    """Yield the variables with the TCP ports that the annotations and the containers name."""
    yield variable(
        "declaredPorts",
        """
        variables.containers
          .map(each, each.?ports.orValue([])
            .map(port, port.?protocol.orValue('TCP') == 'TCP', string(port.containerPort)).join(' '))
          .join(' ').split(' ').filter(port, port != '')
        """,
    )
    yield variable(
        "probedPorts",
        """
        variables.containers
          .map(each, ['startupProbe', 'readinessProbe', 'livenessProbe']
            .map(probe, ['httpGet', 'tcpSocket', 'grpc']
              .map(handler, string(each[?probe][?handler].?port.orValue(0))).join(' '))
            .join(' '))
          .join(' ').split(' ')
        """,
    )
    yield variable(
        "listenedPorts",
        "variables.portNumbers + [variables.checkPortNumber] + variables.declaredPorts + variables.probedPorts",
    )


def mesh_errors(naming: Naming, namespaces: Sequence[str]) -> Iterator[Part]:
    """Yield the validations without which a pod could not join the mesh, or would only seem to."""
    yield constant("meshNamespaces", [*namespaces])
    yield rule(
        "!variables.meshed || request.namespace in variables.meshNamespaces",
        f"'annotation {MESH} cannot be used in the namespace ' + request.namespace + ': add it to the setting "
        f"meshNamespaces of the Consul cluster in the namespace {naming.namespace}'",
    )
    yield rule(
        "!variables.meshed || !variables.pod.spec.?hostNetwork.orValue(false)",
        f"'hostNetwork = true cannot be used with the annotation {MESH}: the whole node could use its upstreams'",
    )
    yield annotation_rule(
        "port",
        "!variables.meshed || !variables.portNumbers.exists(port, port in variables.envoyPorts)",
        f"in the mesh any ports but {MESH_PORT} and {STATUS_PORT}, which Envoy uses",
    )
    yield variable("localPorts", "variables.localUpstreams.map(item, item[1])")
    # A check of Envoy's own ports would pass although the application is dead.
    yield annotation_rule(
        "check",
        """
        !variables.meshed || variables.checkPortNumber == ''
        || !(variables.checkPortNumber in variables.envoyPorts + variables.localPorts)
        """,
        f"in the mesh a port of the application, but not {MESH_PORT}, {STATUS_PORT} or that of an upstream",
    )
    yield from _local_upstream_errors(naming)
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
        f"!({joins_mesh('variables.labels')}) || variables.meshed || variables.hasEnvoy",
        f"'label {MESH} cannot be used: it closes the ports of the pod, and adds no Envoy. Write it as an annotation'",
    )
    yield rule(
        "variables.meshed || variables.mesh == '' || !variables.hasEnvoy",
        f"'annotation {MESH} = false cannot be used with the container {ENVOY}. If the pod is a copy of another, "
        f"remove the containers and volumes consul-*, and the label {MESH}'",
    )


def _local_upstream_errors(naming: Naming) -> Iterator[Part]:
    """Yield the validation of the upstreams that a pod calls at 127.0.0.1."""
    yield variable("localItems", f"variables.meshItems.filter(item, item.lowerAscii() != '{TRANSPARENT}')")
    yield variable(
        "localFormed",
        f"""
        variables.localItems.all(item,
          {matches("item", f"{LABEL} *: *{PORT_NUMBER}")}
          && !{matches("item", f"({naming.reserved_services}) *:.*")})
        """,
    )
    yield variable(
        "localPortsFree",
        f"""
        variables.localPorts.all(port, int(port) >= 1024 && !(port in variables.envoyPorts + variables.portNumbers))
        && {distinct("variables.localPorts")}
        """,
    )
    yield annotation_rule(
        "mesh",
        f"""
        !variables.meshed || variables.mesh.trim().lowerAscii() == 'true'
        || (variables.transparent || size(variables.localItems) > 0) && size(variables.localItems) <= {MOST_UPSTREAMS}
          && variables.localFormed && variables.localPortsFree
        """,
        f"true, false, {TRANSPARENT}, or at most {MOST_UPSTREAMS} services that the pod connects to, each with its "
        f"own port at 127.0.0.1, such as db:5432, cache:6379. A port is from 1024 to 65535, and is not {MESH_PORT}, "
        f"{STATUS_PORT} or that of {PORT}. A service is not {AGENT}, {naming.login} or NAME-sidecar-proxy",
    )


def _named_upstream_errors(naming: Naming) -> Iterator[Part]:
    """Yield the validations without which a call by a usual name would miss its upstream."""
    yield rule(
        "variables.meshed || variables.upstreams.trim() == ''",
        f"'annotation {UPSTREAMS} cannot be used outside the mesh: add the annotation {MESH}: \"true\"'",
    )
    yield variable(
        "namedUsable",
        f"""
        variables.namedUpstreams.all(item, !{matches("item[0]", naming.reserved_services)}
          && !(item[size(item) - 1] in variables.envoyPorts)
          && !variables.localUpstreams.exists(other, other[0] == item[0]))
        """,
    )
    yield variable(
        "namedDistinct",
        """
        // A service may appear again with the same host and another port.
        variables.namedUpstreams.all(item, variables.namedUpstreams.exists_one(other, other[0] == item[0] && (
          size(other) != size(item) || size(item) > 2 && other[1] != item[1]
          || other[size(other) - 1] == item[size(item) - 1])))
        """,
    )
    yield annotation_rule(
        "upstreams",
        f"""
        size(variables.namedUpstreams) == size(variables.upstreamItems)
        && size(variables.namedUpstreams) + size(variables.localUpstreams) <= {MOST_UPSTREAMS}
        && variables.namedUsable && variables.namedDistinct
        """,
        "the names and ports that the application connects to, such as db:5432, api:80, cart.billing:80: SERVICE:PORT "
        f"or SERVICE.NAMESPACE:PORT. A service is here or in {MESH}, with one name, and once for each of its ports; "
        f"at most {MOST_UPSTREAMS} in all. "
        f"A port is not {MESH_PORT} or {STATUS_PORT}. A service is not {AGENT}, {naming.login} or NAME-sidecar-proxy",
    )
    yield variable(
        "givenAliases",
        """
        variables.pod.spec.?hostAliases.orValue([])
          .filter(each, each.ip.startsWith('127.0.1.'))
          .filter(each, each.?hostnames.orValue([]).exists(name, name.contains('.svc.')))
          .map(each, string(each.hostnames[0].split('.')[0] + ' ' + each.ip))
        """,
    )
    yield variable(
        "wantedAliases",
        "variables.upstreamNames.map(name, name + ' 127.0.1.' + string(variables.upstreamNames.indexOf(name) + 1))",
    )
    # A copy of a pod keeps its aliases, while Envoy takes each address from the position in the annotation.
    yield rule(
        """
        request.kind.kind != 'Pod' || size(variables.givenAliases) == 0
        || sets.equivalent(variables.givenAliases, variables.wantedAliases)
        """,
        f"'hostAliases do not fit the annotation {UPSTREAMS}, so traffic would reach other services. If the pod is "
        "a copy of another, remove its aliases of 127.0.1.*, and the containers and volumes consul-*'",
    )
    yield from _shared_port("namedUpstreams", UPSTREAMS, "cannot be used")


def mesh_warnings() -> Iterator[Part]:
    """Yield the validations that find likely mistakes."""
    yield from _shared_port("localUpstreams", MESH, "may not work")


def _shared_port(upstreams: str, key: str, verdict: str) -> Iterator[Part]:
    """Yield the validation that the application listens at no port of an upstream. Linux would refuse the second."""
    yield variable("clashes", f"variables.{upstreams}.filter(item, item[size(item) - 1] in variables.listenedPorts)")
    yield rule(
        "!variables.meshed || size(variables.clashes) == 0",
        f"variables.clashes.map(item, 'annotation {key}: the port ' + item[size(item) - 1] + ' of ' + item[0] + "
        f"' {verdict}: the pod itself listens at it, and Envoy would take it first. Change one of the two ports. Or "
        f"remove the upstream, and write {MESH}: {TRANSPARENT}, which needs NET_ADMIN: "
        "docs/how-to/addons/transparent-proxy.md')[0]",
    )
