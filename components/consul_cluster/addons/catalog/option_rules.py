"""The rules for the options of a pod in the mesh: a transparent proxy, open ports, and Envoy's resources. Pure.

They use the variables of annotation_rules.py and mesh_rules.py.
"""

from collections.abc import Iterator
from textwrap import dedent

from consul_cluster.addons.catalog.cel import Part, distinct, matches, refusal, rule, variable
from consul_cluster.addons.mesh.names import (
    MESH_PORT,
    OPEN_PORT_NAMES,
    OUTBOUND_PORT,
    REDIRECT,
    SIDECAR_GROUP,
    STATUS_PORT,
)
from consul_cluster.addons.syncs.program.annotations import ENVOY_RESOURCES, MESH, OPEN_PORTS, PORT_NUMBER, TRANSPARENT
from consul_cluster.settings import Resources

_ANNOTATIONS = "variables.annotations"


def option_errors(envoy_resources: Resources) -> Iterator[Part]:
    """Yield the validations without which an option would have no effect, or Kubernetes would refuse only the pods."""
    yield _option_rule(
        OPEN_PORTS,
        f"""
        size(variables.openPortNumbers) <= {len(OPEN_PORT_NAMES)}
        && variables.openPortNumbers.all(port, !(port in variables.envoyPorts)
          && {matches("port", PORT_NUMBER)})
        """,
        f"at most {len(OPEN_PORT_NAMES)} numbers or names of container ports between commas, such as 9090, http; not "
        f"{MESH_PORT} or {STATUS_PORT}, which Envoy uses",
    )
    yield from _resource_errors(envoy_resources)
    yield from _transparent_errors()


def _resource_errors(defaults: Resources) -> Iterator[Part]:
    yield variable("amountKeys", "variables.envoyAmounts.map(item, item[0])")
    yield _option_rule(
        ENVOY_RESOURCES,
        f"""
        size(variables.envoyAmounts) == size(variables.envoyResourceItems) && size(variables.envoyAmounts) <= 4
        && {distinct("variables.amountKeys")}
        """,
        "any of requests.cpu=100m, requests.memory=64Mi, limits.cpu=2, limits.memory=1Gi, each once, between commas",
    )

    def amount(key: str, default: str) -> str:
        return f"(variables.envoyAmounts.map(item, item[0] == '{key}', item[1]) + ['{default}'])[0]"

    for name in ("cpu", "memory"):
        request, limit = getattr(defaults.requests, name), getattr(defaults.limits, name)
        yield variable(f"{name}Request", amount(f"requests.{name}", request or "0"))
        yield variable(f"{name}Limit", amount(f"limits.{name}", limit or "1E"))
        yield _option_rule(
            ENVOY_RESOURCES,
            f"!quantity(variables.{name}Request).isGreaterThan(quantity(variables.{name}Limit))",
            f"requests.{name} up to limits.{name}. By default they are {request or 'none'} and {limit or 'none'}",
        )


def _transparent_errors() -> Iterator[Part]:
    refused = f"annotation {MESH}: {TRANSPARENT} cannot be used"
    yield rule(
        f"!variables.transparent || !('{OUTBOUND_PORT}' in variables.listenedPorts + variables.localPorts)",
        f"'{refused}: Envoy needs the port {OUTBOUND_PORT}. Use another one for the application and its upstreams'",
    )
    yield variable("podGroup", "variables.pod.spec.?securityContext.runAsGroup.orValue(0)")
    yield rule(
        f"""
        !variables.transparent || variables.pod.spec.containers
          .all(each, each.?securityContext.runAsGroup.orValue(variables.podGroup) != {SIDECAR_GROUP})
        """,
        f"'{refused} with runAsGroup = {SIDECAR_GROUP}: the traffic of this group bypasses Envoy. Use another group'",
    )
    yield rule(
        f"""
        !variables.transparent || !variables.hasEnvoy
        || variables.pod.spec.?initContainers.orValue([]).exists(each, each.name == '{REDIRECT}')
        """,
        f"'{refused}: the pod has Envoy, but no container {REDIRECT}. If the pod is a copy of another, remove the "
        "containers and volumes consul-*. With mesh_sidecar, pass transparent=True'",
    )


def option_warnings(*, openshift: bool) -> Iterator[Part]:
    """Yield the validations that find likely mistakes."""
    # Pod Security may exempt a pod, and it judges a workload without the sidecars.
    label = "pod-security.kubernetes.io/enforce"
    level = f"namespaceObject.metadata.?labels[?'{label}'].orValue('privileged')"
    yield rule(
        f"!variables.transparent || {level} == 'privileged'",
        f"'annotation {MESH}: {TRANSPARENT} needs NET_ADMIN, so Pod Security will refuse the pods. Set the label "
        f"{label} of the namespace to privileged, or list the upstreams instead: docs/how-to/addons/upstreams.md'",
    )
    if openshift:
        yield rule(
            f"!variables.meshed || !('{OPEN_PORTS}' in {_ANNOTATIONS})",
            f"'annotation {OPEN_PORTS} opens no port with OVN-Kubernetes, the network of OpenShift: allow the ports by "
            "their numbers in a NetworkPolicy of your own'",
        )
    for key in (OPEN_PORTS, ENVOY_RESOURCES):
        yield rule(
            f"variables.meshed || !('{key}' in {_ANNOTATIONS})",
            f"'annotation {key} is ignored outside the mesh: add the annotation {MESH}'",
        )


def _option_rule(key: str, valid: str, allowed: str) -> Part:
    given = f"variables.meshed && '{key}' in {_ANNOTATIONS}"
    return rule(f"!({given}) ||\n{dedent(valid).strip()}", refusal(key, f"string({_ANNOTATIONS}['{key}'])", allowed))
