"""The annotations with which a Service is registered, and their rules as CEL expressions. Pure.

syncs/program/annotations.py checks what Consul would refuse, for Services that no policy has seen.
"""

from collections.abc import Iterator

from consul_cluster.addons.catalog.cel import (
    OWN_ANNOTATIONS,
    Part,
    annotation,
    annotation_rule,
    constant,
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
    MOST_CHARACTERS,
    MOST_PAIRS,
    NAME,
    NOT_NAMES,
    PREFIX,
    SERVICE,
    SERVICE_ANNOTATIONS,
)
from consul_cluster.addons.syncs.program.name_owners import Owners, external_names
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming

CHANGES_INSTANCES = f"""
    oldObject == null || object.spec.type != oldObject.spec.type
    || object.spec.?ports.orValue([]) != oldObject.spec.?ports.orValue([])
    || {[*SERVICE_ANNOTATIONS]}.map(name, '{PREFIX}' + name).exists(key,
      object.metadata.?annotations[?key].orValue('') != oldObject.metadata.?annotations[?key].orValue(''))
    || size({OWN_ANNOTATIONS}.filter(key, key.startsWith('{PREFIX}')))
      != size({OWN_ANNOTATIONS.replace("object", "oldObject")}.filter(key, key.startsWith('{PREFIX}')))
    """
"""Whether a request creates a Service or changes what the rules read. Nothing else may be refused."""


def service_variables(*, suffix: bool) -> Iterator[Part]:
    """Yield the variables that read the annotations."""
    own = "object.metadata.name" + (" + '-' + request.namespace" if suffix else "")
    yield variable("annotations", OWN_ANNOTATIONS)
    yield from (annotation(name, PREFIX + name) for name in SERVICE_ANNOTATIONS)
    yield variable("given", "variables.service.trim().lowerAscii()")
    yield variable("registers", f"'{SERVICE}' in variables.annotations && variables.given != 'false'")
    yield variable("name", f"variables.given == 'true' ? {own} : variables.given")


def service_errors(naming: Naming, owners: Owners) -> Iterator[Part]:
    """Yield the validations without which a Service could not be registered."""
    yield from text_errors(SERVICE_ANNOTATIONS, MOST_CHARACTERS)
    yield annotation_rule(
        "service",
        "variables.given != 'true' || size(variables.name) <= 63",
        "a shorter name than ' + variables.name + ', with at most 63 characters",
    )
    yield annotation_rule(
        "service",
        f"{matches('variables.name', NAME)} && !{matches('variables.name', naming.reserved_services)}",
        f"true, false, or a name of at most 63 letters, digits and -, but not {AGENT}, {naming.login} or "
        "NAME-sidecar-proxy",
    )
    yield annotation_rule(
        "service", f"!{matches('variables.given', NOT_NAMES)}", "true or false, unless the value is a name"
    )
    yield constant("externalServices", external_names(owners))
    yield annotation_rule(
        "service",
        "!(variables.name in variables.externalServices)",
        "another name than ' + variables.name + ', which the setting externalServices reserves",
    )
    yield from owner_constants(owners)
    yield rule(
        f"!variables.registers || {may_use('variables.name')}",
        f"'annotation {SERVICE} = ' + strings.quote(variables.service) + ' cannot be used: the setting serviceLogins "
        "reserves the name ' + variables.name + ' for another namespace. Write another name in the annotation'",
    )
    yield rule(
        "!variables.registers || object.spec.type != 'ExternalName'",
        f"'annotation {SERVICE} cannot be used with the type ExternalName: use the setting externalServices'",
    )
    yield annotation_rule(
        "port",
        "variables.port.trim() == '' || object.spec.?ports.orValue([])"
        ".exists(each, variables.port.trim() in [string(each.?name.orValue('')), string(each.port)])",
        "the name or the number of a port of the Service, not of its pods: ' + object.spec.?ports.orValue([])"
        ".map(each, string(each.port)).join(', ') + '",
    )
    yield annotation_rule(
        "address",
        "variables.address.trim().lowerAscii() in "
        "['', 'pods'] + (object.spec.type == 'LoadBalancer' ? ['load-balancer'] : [])",
        "pods, or load-balancer for a Service of the type LoadBalancer",
    )
    yield from list_errors(MOST_PAIRS)


def service_warnings() -> Iterator[Part]:
    """Yield the validations that find likely mistakes."""
    yield from unknown_annotations([f"{PREFIX}{name}" for name in SERVICE_ANNOTATIONS])
    ours = f"variables.annotations.exists(key, key.startsWith('{PREFIX}'))"
    meant = f"{ours} || '{SERVICE}' in object.metadata.?labels.orValue({{}})"
    of_the_chart = "variables.annotations[?'consul.hashicorp.com/service-sync'].orValue('false') != 'false'"
    yield rule(
        f"'{SERVICE}' in variables.annotations || !({meant} || {of_the_chart})",
        f"'the Service is not registered with Consul: it needs the annotation {SERVICE}'",
    )
