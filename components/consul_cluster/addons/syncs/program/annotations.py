"""The grammar of the annotations of pods and Services: docs/how-to/addons/applications.md and services.md. Pure.

The admission policies take their keys, limits and patterns from here. They read the values in CEL, and the sidecars
read them in jq. tests/support/annotation_cases.py has the cases on which all three must agree.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from .client import Json
from .name_owners import Owners, may_use
from .text import lower, quoted

PREFIX = "consul-cluster/"
SERVICE_ANNOTATIONS = ("service", "port", "address", "tags", "meta")
SIDECAR_ANNOTATIONS = ("port", "check", "tags", "meta", "mesh", "upstreams")

SERVICE = f"{PREFIX}service"
PORT = f"{PREFIX}port"
CHECK = f"{PREFIX}check"
MESH = f"{PREFIX}mesh"
UPSTREAMS = f"{PREFIX}upstreams"
OPEN_PORTS = f"{PREFIX}open-ports"
ENVOY_RESOURCES = f"{PREFIX}envoy-resources"

CONTAINERS = f"{PREFIX}containers"
"""The annotation in which the admission policy describes the pod's containers."""

CHART_INJECT = "consul.hashicorp.com/connect-inject"
"""The annotation by which the official chart adds Envoy. It has no effect here."""

TRANSPARENT = "transparent"
"""The item of MESH that asks for a transparent proxy."""

PORT_NUMBER = "([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
NAME = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
NOT_NAMES = "yes|no|on|off|0|1"
"""Values of the annotation `service` that were probably meant as a boolean."""

META_KEY = "[a-zA-Z0-9_-]{1,128}"
MOST_VALUE_BYTES = 512

MOST_PAIRS = 60
"""Consul allows 64 pairs of meta (validateMetadata in agent/structs/structs.go), and a Service gets four more."""

MOST_CHARACTERS = 4000
"""A Service's tags and meta are repeated for each instance, and a transaction has at most 512 KiB."""

SECOND_LINE = r"\n[ \t]*\S"
"""A YAML block (`|` or `>`) ends with a line break, which begins no second line."""


@dataclass(frozen=True)
class NameRules:
    """Which names a Service may have. `reserved` matches Consul's own. With `suffix`, a name ends with -NAMESPACE."""

    reserved: str
    owners: Owners
    suffix: bool


@dataclass(frozen=True)
class Registration:
    """What a Service's annotations ask for.

    `port_name` is None if the Service has no port. `load_balancer` has the addresses that replace those of its pods.
    """

    name: str
    tags: tuple[str, ...]
    meta: Mapping[str, str]
    port_name: str | None
    port: int
    address_family: str
    load_balancer: tuple[str, ...] | None


@dataclass(frozen=True)
class Problem:
    """Why a Service cannot be registered, in one line."""

    text: str


class _RefusalError(Exception):
    """The arguments are the name of an annotation, and what is allowed."""


def items(text: str) -> list[str]:
    """Return the lines of a text or, if it has only one, its parts between commas."""
    parts = (part.strip() for part in text.split("\n" if re.search(SECOND_LINE, text) else ","))
    return [re.sub("[\t\r]", " ", part) for part in parts if part]


def plain_items(text: str) -> list[str]:
    """Return the items of a list in which both commas and line breaks separate them."""
    return [*filter(None, map(str.strip, re.split("[,\n]", text)))]


def is_on(text: str) -> bool:
    """Return whether a value of MESH or SERVICE turns its feature on."""
    return lower(text.strip()) != "false"


def asks_for_mesh(annotations: Mapping[str, str]) -> bool:
    """Return whether a pod's annotations ask for the mesh."""
    return is_on(annotations.get(MESH, "false"))


def asks_for_transparent_proxy(text: str) -> bool:
    """Return whether a value of MESH asks for a transparent proxy."""
    return TRANSPARENT in plain_items(lower(text))


def listed_ports(text: str) -> list[str]:
    """Return the numbers, or the names of container ports, in a pod's value of PORT."""
    return [item.rpartition("=")[2].strip() for item in plain_items(text)]


def listed_upstreams(text: str) -> list[tuple[str, str]]:
    """Return the host and the port of each upstream in a value of MESH or UPSTREAMS."""
    parts = (item.partition(":") for item in plain_items(text))
    return [(host.strip(), port.strip()) for host, colon, port in parts if colon]


def meta_pair(item: str) -> tuple[str, str] | None:
    """Return the key and the value of an item of the annotation `meta`; None if Consul would refuse it."""
    key, equals, value = (part.strip() for part in item.partition("="))
    valid = equals and re.fullmatch(f"(?!consul-){META_KEY}", key) and len(value.encode()) <= MOST_VALUE_BYTES
    return (key, value) if valid else None


def is_name(text: str) -> bool:
    """Return whether the annotation `service` can give a service this name, unless the name is reserved."""
    return bool(re.fullmatch(NAME, text)) and not re.fullmatch(f"true|false|{NOT_NAMES}", text)


def asks_for_registration(service: Json) -> bool:
    """Return whether a Service has the annotation `service`, with another value than `false`."""
    return is_on(service["metadata"].get("annotations", {}).get(SERVICE, "false"))


def read_service(service: Json, rules: NameRules) -> Registration | Problem | None:
    """Return what a Service asks for; None if it is not to be registered."""
    if not asks_for_registration(service):
        return None
    metadata, spec = service["metadata"], service["spec"]
    given = {name: metadata["annotations"].get(PREFIX + name, "") for name in SERVICE_ANNOTATIONS}
    try:
        name = _name(lower(given["service"].strip()), metadata, rules)
        tags, meta = items(_short("tags", given)), _meta(_short("meta", given))
        port = _port(given["port"].strip(), spec.get("ports", []))
        if spec.get("type") == "ExternalName":
            return Problem("a Service of the type ExternalName has no endpoints: use the setting externalServices")
        load_balancer = _load_balancer(lower(given["address"].strip()), service)
    except _RefusalError as error:
        key, allowed = error.args
        return Problem(f"annotation {PREFIX}{key} = {quoted(given[key][:200])} cannot be used; allowed: {allowed}")
    port_name, number = (port.get("name", ""), port["port"]) if port else (None, 0)
    family = next(iter(spec.get("ipFamilies", ())), "IPv4")
    return Registration(name, (*tags,), meta, port_name, number, family, load_balancer)


def _name(given: str, metadata: Json, rules: NameRules) -> str:
    name = given
    if given == "true":
        name = f"{metadata['name']}-{metadata['namespace']}" if rules.suffix else metadata["name"]
        if len(name) > 63:
            raise _RefusalError("service", f"a shorter name than {name}, with at most 63 characters")
    if not re.fullmatch(NAME, name):
        raise _RefusalError("service", "true, false, or a name of at most 63 letters, digits and -")
    if re.fullmatch(NOT_NAMES, given):
        raise _RefusalError("service", "true or false, unless the value is a name")
    if re.fullmatch(rules.reserved, name):
        raise _RefusalError("service", f"another name than {name}, which Consul uses")
    if not may_use(metadata["namespace"], name, rules.owners):
        setting = "serviceLogins reserves for another namespace" if rules.owners[name] else "externalServices reserves"
        raise _RefusalError("service", f"another name than {name}, which the setting {setting}")
    return name


def _short(name: str, given: Mapping[str, str]) -> str:
    if len(given[name]) > MOST_CHARACTERS:
        raise _RefusalError(name, f"at most {MOST_CHARACTERS} characters")
    return given[name]


def _meta(text: str) -> dict[str, str]:
    written = items(text)
    meta = dict(filter(None, map(meta_pair, written)))
    if not len(meta) == len(written) <= MOST_PAIRS:
        raise _RefusalError(
            "meta",
            f"at most {MOST_PAIRS} pairs such as version=2, team=shop. A key appears once, has letters, digits, _ and "
            f"-, and does not begin with consul-. A value has at most {MOST_VALUE_BYTES} bytes",
        )
    return meta


def _port(given: str, ports: list[Json]) -> Json | None:
    """Return the port of the Service that the annotation names, or else its first."""
    port = next((each for each in ports if given in ("", each.get("name"), str(each["port"]))), None)
    if given and not port:
        known = ", ".join(str(each.get("name", each["port"])) for each in ports)
        raise _RefusalError("port", f"the name or the number of one of the Service's ports: {known}")
    return port


def _load_balancer(given: str, service: Json) -> tuple[str, ...] | None:
    if given in ("", "pods"):
        return None
    if given != "load-balancer" or service["spec"].get("type") != "LoadBalancer":
        raise _RefusalError("address", "pods, or load-balancer for a Service of the type LoadBalancer")
    ingress: list[Json] = service.get("status", {}).get("loadBalancer", {}).get("ingress", [])
    return (*filter(None, (each.get("ip") or each.get("hostname") for each in ingress)),)
