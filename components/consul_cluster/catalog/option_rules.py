"""The rules for the options of a pod in the mesh: a transparent proxy, open ports, and Envoy's resources. Pure.

They use the variables of annotation_rules.py.
"""

from collections.abc import Iterator

from consul_cluster.catalog.annotation_rules import (
    ENVOY_RESOURCES,
    MESH,
    OPEN_PORTS,
    PORT_NUMBER,
    TRANSPARENT,
    port_number,
)
from consul_cluster.catalog.cel import Validation, items_of, matches, refusal, rule
from consul_cluster.catalog.redirect import SIDECAR_GROUP
from consul_cluster.consul.agent_config import MESH_PORT, OUTBOUND_PORT, STATUS_PORT
from consul_cluster.identity import OPEN_PORT_NAMES, REDIRECT
from consul_cluster.settings import Resources

_ANNOTATIONS = "variables.annotations"

# As in the settings, memory needs a unit unless it is a megabyte or more.
_CPU = r"[0-9]{1,2}|[0-9]{0,2}\.[0-9]{1,3}|[0-9]{1,5}m"
_MEMORY = r"([0-9]{1,6}|[0-9]{0,6}\.[0-9]{1,3})[MG]i?|[0-9]{4,9}(k|Ki)|[0-9]{7,12}|[0-9]{1,4}e[6-9]"
_AMOUNT = rf"(requests|limits)\.(cpu *= *({_CPU})|memory *= *({_MEMORY}))"


def envoy_amounts(annotations: str) -> str:
    """Return the expression for the well-formed items of ENVOY_RESOURCES, each a list of its key and its value."""
    items = items_of(annotations, ENVOY_RESOURCES)
    return f"{items}.map(item, {matches('item', _AMOUNT)}, item.split('=').map(part, part.trim()))"


def option_errors(envoy_resources: Resources) -> Iterator[Validation]:
    """Yield the validations without which an option would have no effect, or Kubernetes would refuse only the pods."""
    ports = f"{items_of(_ANNOTATIONS, OPEN_PORTS)}.map(item, {port_number('item')})"
    usable = f"{matches('item', PORT_NUMBER)} && !(item in ['{MESH_PORT}', '{STATUS_PORT}'])"
    yield _option_rule(
        OPEN_PORTS,
        f"size({ports}) <= {len(OPEN_PORT_NAMES)} && {ports}.all(item, {usable})",
        f"at most {len(OPEN_PORT_NAMES)} numbers or names of container ports between commas, such as 9090, http; not "
        f"{MESH_PORT} or {STATUS_PORT}, which Envoy uses",
    )
    yield from _resource_errors(envoy_resources)
    yield from _transparent_errors()


def _resource_errors(defaults: Resources) -> Iterator[Validation]:
    amounts = envoy_amounts(_ANNOTATIONS)
    yield _option_rule(
        ENVOY_RESOURCES,
        f"size({amounts}) == size({items_of(_ANNOTATIONS, ENVOY_RESOURCES)}) && size({amounts}) <= 4 "
        f"&& {amounts}.all(item, {amounts}.exists_one(other, other[0] == item[0]))",
        "any of requests.cpu=100m, requests.memory=64Mi, limits.cpu=2, limits.memory=1Gi, each once, between commas",
    )

    def amount(key: str, default: str) -> str:
        return f"quantity(({amounts}.map(item, item[0] == '{key}', item[1]) + ['{default}'])[0])"

    for name in ("cpu", "memory"):
        request, limit = getattr(defaults.requests, name), getattr(defaults.limits, name)
        yield _option_rule(
            ENVOY_RESOURCES,
            f"!{amount(f'requests.{name}', request or '0')}.isGreaterThan({amount(f'limits.{name}', limit or '1E')})",
            f"requests.{name} up to limits.{name}. By default they are {request or 'none'} and {limit or 'none'}",
        )


def _transparent_errors() -> Iterator[Validation]:
    refused = f"annotation {MESH}: {TRANSPARENT} cannot be used"
    yield rule(
        f"!variables.transparent || !('{OUTBOUND_PORT}' in variables.listened) "
        f"&& !variables.local.exists(item, item[1] == '{OUTBOUND_PORT}')",
        f"'{refused}: Envoy needs the port {OUTBOUND_PORT}. Use another one for the application and its upstreams'",
    )
    group = "each.?securityContext.runAsGroup.orValue(variables.pod.spec.?securityContext.runAsGroup.orValue(0))"
    yield rule(
        f"!variables.transparent || variables.pod.spec.containers.all(each, {group} != {SIDECAR_GROUP})",
        f"'{refused} with runAsGroup = {SIDECAR_GROUP}: the calls of this group bypass Envoy. Use another group'",
    )
    yield rule(
        "!variables.transparent || !variables.hasEnvoy "
        f"|| variables.pod.spec.?initContainers.orValue([]).exists(each, each.name == '{REDIRECT}')",
        f"'{refused}: the pod has Envoy, but no container {REDIRECT}. If the pod is a copy of another, remove the "
        "containers and volumes consul-*. With mesh_sidecar, pass transparent=True'",
    )


def option_warnings(*, openshift: bool) -> Iterator[Validation]:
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


def _option_rule(key: str, valid: str, allowed: str) -> Validation:
    given = f"variables.meshed && '{key}' in {_ANNOTATIONS}"
    return rule(f"!({given}) || {valid}", refusal(key, f"string({_ANNOTATIONS}['{key}'])", allowed))
