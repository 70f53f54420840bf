"""The checks of one config entry of a team: docs/how-to/addons/team-rules.md. Pure.

The stack's own entries, `explain` and `convert` use them too.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import chain
from math import inf
from typing import Any, cast

from ..client import Json
from ..text import letters, lower, quoted
from .re2_syntax import is_re2

_MOST_LEVELS = 50
_MOST_RING_SIZE = 8388608

_HEADER_NAME = re.compile(r"(?!host\Z)[-\w.]+", re.IGNORECASE)
_HEADER_VALUE = re.compile(r"(?:[^%\x00-\x1f\x7f-\x9f]|%%|%[A-Z_0-9]+(?:\([^)]*\))?(?::[0-9]+)?%)*+")

# Consul's default, to which the connections of a transparent proxy are redirected.
_OUTBOUND_PORT = 15001

# Only outgoing connections are redirected to Envoy, and no agent checks a pod. Consul also reads "1" and "t" as true.
_TRUE = ("true", "1", "t")
_IGNORED_OPTIONS = (
    (
        "TransparentProxy.DialedDirectly",
        _TRUE,
        "Connections to a pod's address and to NAME.service.consul fail. Remove it, and use a Service with a "
        "cluster IP, or list the service in consul-cluster/upstreams",
    ),
    ("MutualTLSMode", ("permissive",), "Remove it, and list the service's port in consul-cluster/open-ports"),
    ("Mode", ("transparent",), "Remove it, and give each caller the annotation consul-cluster/mesh: transparent"),
    ("Expose.Checks", _TRUE, "Remove it. Probes do not pass Envoy; for other callers, use consul-cluster/open-ports"),
)


@dataclass(frozen=True)
class Team:
    """A namespace, the services that it alone owns, and the kinds that it may write, each after those that it needs.

    `callers` are the names that have an owner, in any namespace; None if a caller needs none.
    """

    namespace: str
    services: Collection[str]
    kinds: tuple[str, ...]
    callers: Collection[str] | None = None


def value_of(entry: Json, key: str) -> Any:
    """Return the value of a key, given by its `letters`; None if there is none."""
    return next((value for each, value in entry.items() if letters(each) == key), None)


def flattened(value: Any) -> list[Any]:
    """Return the items of nested lists, or a list of a value that is no list."""
    found, rest = list[Any](), [value]
    while rest:
        if isinstance(each := rest.pop(), list):
            rest += reversed(cast("list[Any]", each))
        else:
            found.append(each)
    return found


def first_problem(value: Any, team: Team) -> str:
    """Return why a team cannot have a value as a config entry; empty if it can."""
    if problem := _form_problem(value, team):
        return problem
    problems = _foreign_services(value, team), value_problems(value), _foreign_keys(value), _unowned(value, team)
    return next(chain(*problems), "")


def belongs_to(entry: Json, team: Team) -> bool:
    """Return whether an entry has a kind for teams, and affects only this team."""
    foreign = chain(_foreign_services(entry, team), _foreign_keys(entry))
    return value_of(entry, "kind") in team.kinds and not any(foreign)


def value_problems(entry: Json) -> Iterator[str]:
    """Yield the values that Consul does not check. An Envoy that rejects one could miss other updates."""
    yield from _depth_problems(entry)
    # Consul's leader crashes on null among Sources, Permissions, Providers or Overrides, also in each retry.
    if any(isinstance(each, list) and None in each for each in _values(entry)):
        yield "a list has the item null: remove that item"
    if any(each in (inf, -inf) for each in _values(entry)):
        yield "a number is too large"
    yield from _balancer_problems(entry)
    for match in _below(entry, "routes", "match"):
        for pattern in (each for part in _maps(match) for each in _below(part, "pathregex|regex")):
            if isinstance(pattern, str) and not is_re2(pattern):
                allowed = "a regular expression of RE2, which has no lookaround and no backreference"
                yield f"{_shown(pattern)} cannot be used; allowed: {allowed}"
    for name, value in _changed_headers(entry):
        if not (_HEADER_NAME.fullmatch(name) and _HEADER_VALUE.fullmatch(_as_text(value))):
            allowed = "a name other than Host, and a value on one line, with %% for %"
            yield f"the header {_shown(name)} cannot be changed; allowed: {allowed}"


def requires_jwt(entry: Json) -> bool:
    """Return whether intentions demand a JWT of all their callers."""
    return value_of(entry, "kind") == "service-intentions" and any(_below(entry, "jwt", "providers"))


def with_enforced_jwt(entry: Json) -> Json:
    """Return an entry whose JWT cannot be ignored, as it is for TCP: its callers are allowed only HTTP requests.

    Consul then refuses the protocol TCP for the service, and the Envoy of a pod with several ports denies all traffic.
    """

    def for_http(source: Any) -> Any:
        if _below(source, "action") != ["allow"]:
            return source
        others = {key: value for key, value in source.items() if letters(key) != "action"}
        return {"Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}], **others}

    if not (requires_jwt(entry) and value_of(entry, "sources")):
        return entry
    return {key: [*map(for_http, flattened(own))] if letters(key) == "sources" else own for key, own in entry.items()}


def ignored_options(entry: Json) -> Iterator[str]:
    """Yield the options of service-defaults and proxy-defaults that do not work with the stack's Envoys."""
    for path, values, advice in _IGNORED_OPTIONS:
        if any(lower(_as_text(each)) in values for each in _below(entry, *letters(path).split("."))):
            yield f"{path} has no effect. {advice}"
    if any(
        _number(each, "outboundlistenerport") not in (0, _OUTBOUND_PORT) for each in _below(entry, "transparentproxy")
    ):
        yield "TransparentProxy.OutboundListenerPort makes all transparent connections fail. Remove it"


def _form_problem(value: Any, team: Team) -> str:
    if not isinstance(value, dict):
        return "it is not a config entry: write a JSON object with Kind and Name, or a list of such objects"
    entry = cast("Json", value)
    kind, name = value_of(entry, "kind"), value_of(entry, "name")
    if "apiVersion" in entry:
        return "it is a Kubernetes resource: consul-cluster convert makes a ConfigMap of it"
    if problem := next(_depth_problems(entry), ""):
        return problem
    if len({*map(letters, entry)}) < len(entry) or not all(key.isascii() for each in _maps(entry) for key in each):
        return "a key appears in two spellings, or has a character that is not ASCII"
    if kind not in team.kinds:
        return f"Kind = {_shown(kind)} cannot be used; allowed: {', '.join(team.kinds)}"
    if not isinstance(name, str) or name == "*":
        return f"Name = {_shown(name)} cannot be used; allowed: a service of this namespace"
    return "" if isinstance(value_of(entry, "meta"), dict | None) else "Meta must be a map"


def _depth_problems(entry: Json) -> Iterator[str]:
    if (levels := sum(1 for _ in _levels(entry))) > _MOST_LEVELS:
        yield f"it has {levels} levels; allowed: at most {_MOST_LEVELS}"


def _foreign_services(entry: Json, team: Team) -> Iterator[str]:
    for service in (value_of(entry, "name"), *targets(entry)):
        if not isinstance(service, str) or service not in team.services:
            yield (
                f"the service {_shown(service)} does not belong to this namespace alone. Correct the name, or ask the "
                f"stack's owner to add {team.namespace}/{_as_text(service)[:80]} to serviceLogins"
            )


def _unowned(entry: Json, team: Team) -> Iterator[str]:
    for source in flattened(_below(entry, "sources")) if team.callers is not None else ():
        is_trusted = _below(source, "action") != ["deny"] and not any(_below(source, "peer"))
        # No pod can log in for `*`, or for a gateway's name with its underscore.
        for name in (each for each in map(_as_text, _below(source, "name")) if not re.search("[*_]", each)):
            if is_trusted and lower(name) not in (team.callers or ()):
                yield (
                    f"the caller {_shown(name)} has no owner, so pods of any namespace could use its name. Ask the "
                    f"stack's owner to add NAMESPACE/{name[:80]} to serviceLogins"
                )


def _foreign_keys(entry: Json) -> Iterator[str]:
    remedy = "move the entry to the stack's configEntries"
    for key in sorted(key for key in entry if letters(key) in ("destination", "envoyextensions")):
        yield f"{key} cannot be used, because it changes the proxies of others: {remedy}"


def targets(entry: Json) -> Iterator[Any]:
    """Yield the services of this cluster to which a router, a splitter or a resolver sends traffic."""
    failovers = _below(entry, "failover", "*")
    places = [*_below(entry, "routes", "destination"), *_below(entry, "splits|redirect"), *failovers]
    for place in flattened([*places, *_below(failovers, "targets")]):
        if not (peers := _below(place, "peer")) or "" in peers or None in peers:
            yield from (service for service in _below(place, "service") if service not in ("", None))


def _balancer_problems(entry: Json) -> Iterator[str]:
    for ring in (each for each in _below(entry, "loadbalancer", "ringhashconfig") if each is not None):
        if not 1 <= _number(ring, "minimumringsize") <= _number(ring, "maximumringsize") <= _MOST_RING_SIZE:
            maximum = f"a MaximumRingSize from there to {_MOST_RING_SIZE}"
            yield f"RingHashConfig needs a MinimumRingSize of 1 or more, and {maximum}"
    for choices in (each for each in _below(entry, "loadbalancer", "leastrequestconfig") if each is not None):
        if not _number(choices, "choicecount") >= 2:
            yield "LeastRequestConfig needs a ChoiceCount of 2 or more"


def _changed_headers(entry: Json) -> Iterator[tuple[str, Any]]:
    places = [*_below(entry, "routes", "destination"), *_below(entry, "splits")]
    headers = _below(places, "requestheaders|responseheaders")
    for written in flattened(_below(headers, "add|set")):
        yield from cast("Json", written).items() if isinstance(written, dict) else ()
    yield from ((name, "") for name in flattened(_below(headers, "remove")) if isinstance(name, str))


def _below(value: Any, *path: str) -> list[Any]:
    """Return the values at a path of `letters`. A step may be `a|b`, or `*`. Consul accepts a list for a map."""
    found = [value]
    for step in path:
        maps = (cast("Json", each) for each in flattened(found) if isinstance(each, dict))
        found = [own for each in maps for key, own in each.items() if step == "*" or letters(key) in step.split("|")]
    return found


def _levels(value: Any) -> Iterator[list[Any]]:
    """Yield the values at each depth. There is no recursion, because the depth is not checked yet."""
    level = [value]
    while level:
        yield level
        inner = (cast("Json", each).values() if isinstance(each, dict) else each for each in level)
        level = [own for each in inner if not isinstance(each, str | int | float | None) for own in each]


def _values(value: Any) -> Iterator[Any]:
    return chain.from_iterable(_levels(value))


def _maps(value: Any) -> list[Json]:
    return [each for each in _values(value) if isinstance(each, dict)]


def _number(value: Any, key: str) -> float:
    """Return the number at a key, which may be written as a string; 0 if there is none."""
    try:
        return next((float(each) for each in _below(value, key) if isinstance(each, str | int | float)), 0)
    except (ValueError, OverflowError):
        return 0


def _as_text(value: Any) -> str:
    return value if isinstance(value, str) else quoted(value)


def _shown(value: Any) -> str:
    return quoted(value)[:80]
