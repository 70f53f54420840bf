"""The variables that describe the ports and the readiness probes of a pod's containers. Pure.

A container cannot read its pod's spec, so the admission policy copies these fields into an annotation, as JSON in the
form of Kubernetes' API. CEL has no function that writes JSON. Each list has one item for each described container.
"""

from consul_cluster.addons.catalog.cel import variable
from consul_cluster.addons.mesh.names import ENVOY

DESCRIPTION = (
    variable("described", f"variables.containers.filter(each, each.name != '{ENVOY}')"),
    variable("probes", "variables.described.map(each, each.?readinessProbe.orValue({}))"),
    variable(
        "handlers", "variables.probes.map(probe, probe.?httpGet.or(probe.?tcpSocket).or(probe.?grpc).orValue({}))"
    ),
    variable(
        "portsJson",
        """
        variables.described.map(each, each.?ports.orValue([]).map(port, has(port.name),
          '{"name":%s,"containerPort":%d}'.format([strings.quote(port.name), port.containerPort])
        ).join(','))
        """,
    ),
    variable(
        "headersJson",
        """
        variables.handlers.map(handler, handler.?httpHeaders.orValue([]).map(header,
          '{"name":%s,"value":%s}'.format([strings.quote(header.name), strings.quote(header.value)])
        ).join(','))
        """,
    ),
    variable(
        "handlersJson",
        """
        variables.handlers.transformList(index, handler,
          ['path', 'port', 'scheme', 'host', 'service']
            .map(key, key in handler, '"%s":%s'.format([key, strings.quote(string(handler[key]))])).join(',')
          + (has(handler.httpHeaders) ? ',"httpHeaders":[%s]'.format([variables.headersJson[index]]) : ''))
        """,
    ),
    variable(
        "probesJson",
        """
        variables.probes.transformList(index, probe, (
          ['httpGet', 'tcpSocket', 'grpc']
            .map(key, key in probe, '"%s":{%s}'.format([key, variables.handlersJson[index]]))
          + ['timeoutSeconds', 'periodSeconds', 'successThreshold', 'failureThreshold']
            .map(key, key in probe, '"%s":%d'.format([key, probe[key]]))
        ).join(','))
        """,
    ),
    variable(
        "description",
        """
        '[' + variables.described.transformList(index, each, '{"name":%s%s%s}'.format([
          strings.quote(each.name),
          has(each.ports) ? ',"ports":[%s]'.format([variables.portsJson[index]]) : '',
          has(each.readinessProbe) ? ',"readinessProbe":{%s}'.format([variables.probesJson[index]]) : ''
        ])).join(',') + ']'
        """,
    ),
)
"""The last variable, `description`, is the value of the annotation."""
