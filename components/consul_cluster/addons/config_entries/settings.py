"""The settings of the mesh's rules: intentions, other config entries and access logs. Pure."""

import json
import re
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from typing import Annotated, Any, cast

from pydantic import AfterValidator

from consul_cluster.addons.config_entries.names import INTENTIONS, KINDS, ONLY_NAMES, PROXY_DEFAULTS, key_in, value_in
from consul_cluster.addons.mesh.bootstrap_keys import Tracing, tracing_in
from consul_cluster.addons.syncs.program.teams.checks import value_problems
from consul_cluster.addons.syncs.program.text import letters
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.kubernetes_syntax import LABEL, LABEL_ALLOWED
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.validation_errors import as_path
from consul_cluster.settings.value_types import Word, distinct, first_repeated, matching

_SERVICE = rf"{LABEL}|\*"
_SERVICE_ALLOWED = f'the name of a service ({LABEL_ALLOWED}), or "*" for all'


def _entry(written: dict[str, Any]) -> dict[str, Any]:
    """Return a config entry with the keys Kind and Name. Raises Refusal. Consul validates the other keys."""
    if repeated := first_repeated(map(letters, written)):
        first = key_in(written, repeated[1])
        raise Refusal("it is there twice, in two spellings", path=as_path(first), value=NOT_SHOWN)
    if "apiVersion" in written:
        reason = "it is a Kubernetes resource: write Kind, such as service-defaults, Name, and the keys of its spec"
        raise Refusal(reason, value=NOT_SHOWN)
    for key in ("Meta", "AccessLogs"):
        if not isinstance(value_in(written, key) or {}, dict):
            raise Refusal("it must be a map", path=as_path(key_in(written, key)), value=NOT_SHOWN)
    kind = _kind(written)
    if kind == PROXY_DEFAULTS:
        tracing_in(_config(written))
    others = {key: value for key, value in written.items() if letters(key) not in ("kind", "name")}
    entry = {"Kind": kind, "Name": _name(written, kind), **others}
    if kind == INTENTIONS and not isinstance(value_in(entry, "Sources") or [], list | tuple):
        raise Refusal("it must be a list", path=as_path(key_in(entry, "Sources")), value=NOT_SHOWN)
    # A Python program may have tuples, and keys that are no strings.
    if problem := next(value_problems(json.loads(json.dumps(entry, default=str))), ""):
        raise Refusal(problem, value=NOT_SHOWN)
    return entry


def _config(entry: object) -> dict[str, Any]:
    return cast("dict[str, Any]", config) if isinstance(config := value_in(entry, "Config"), dict) else {}


def _kind(entry: Mapping[str, Any]) -> str:
    key = key_in(entry, "Kind")
    if (kind := entry.get(key)) in KINDS:
        return kind
    likely = next(iter(get_close_matches(str(kind).lower()[:50], KINDS, n=1)), None)
    allowed = ", ".join(sorted(KINDS))
    if kind is None:
        raise Refusal(f"it has no Kind: add one of {allowed}", value=NOT_SHOWN)
    raise Refusal(allowed=allowed, path=as_path(key), value=kind, instead=likely)


def _name(entry: Mapping[str, Any], kind: str) -> str:
    key, only = key_in(entry, "Name"), ONLY_NAMES.get(kind)
    name = entry.get(key, only)
    if name is None:
        raise Refusal(f"it has no Name, which a {kind} needs", value=NOT_SHOWN)
    if only and name != only:
        raise Refusal(f"Consul has only one {kind}", path=as_path(key), value=name, instead=only)
    pattern, allowed = (_SERVICE, _SERVICE_ALLOWED) if kind == INTENTIONS else (LABEL, LABEL_ALLOWED)
    if not isinstance(name, str) or not re.fullmatch(pattern, name):
        raise Refusal(allowed=allowed, path=as_path(key), value=name)
    return name


def _different(entries: tuple[dict[str, Any], ...]) -> tuple[dict[str, Any], ...]:
    """Return the entries. Raises Refusal if one would replace another."""
    if repeated := first_repeated(f"{entry['Kind']}/{entry['Name']}" for entry in entries):
        path, name = repeated
        raise Refusal(f"{name} is there twice: merge the two entries", path=path, value=NOT_SHOWN)
    return entries


ServiceOrAll = Annotated[Word, matching(_SERVICE, _SERVICE_ALLOWED)]
_CALLER_ALLOWED = f"{_SERVICE_ALLOWED}; PEER/SERVICE for that of a peer; NAME_gateway for an API gateway"
_Caller = Annotated[Word, matching(rf"({LABEL}/)?({LABEL}(_gateway)?|\*)", _CALLER_ALLOWED)]
Intentions = dict[ServiceOrAll, Annotated[tuple[_Caller, ...], distinct()]]
ConfigEntries = Annotated[tuple[Annotated[dict[str, Any], AfterValidator(_entry)], ...], AfterValidator(_different)]


class EntrySettings(CoreSettings):
    """The settings of intentions and other config entries."""

    intentions: Annotated[
        Intentions,
        Setting(
            purpose="Which services may connect to a service through the mesh. All other traffic is denied",
            allowed='a map from a service to the list of its callers, such as {db: [web]}; "*", in quotes, stands for '
            "all services, and west/web for web at the peer west; empty if aclEnabled is false",
            change=Change("in place, restarts no pod; removing a caller denies its new connections"),
        ),
    ] = {}
    config_entries: Annotated[
        ConfigEntries,
        Setting(
            purpose="Consul's config entries, such as service defaults, resolvers, splitters and routers",
            allowed="a list of config entries as in Consul's documentation, each with Kind and Name; no secrets; "
            "empty if aclEnabled is false; before an update writes one, Consul validates all",
            change=Change(
                "in place; only tracing replaces pods, those of gateways; removing an entry deletes it in Consul"
            ),
        ),
    ] = ()
    mesh_access_logs: Annotated[
        bool,
        Setting(
            purpose="Whether the mesh's proxies log each connection or request",
            allowed="true or false; false if aclEnabled is false",
            change=Change("in place, restarts no pod"),
        ),
    ] = False

    @property
    def proxy_config(self) -> dict[str, Any]:
        """Return the `Config` of the entry proxy-defaults; empty if there is none."""
        return _config(next((entry for entry in self.config_entries if entry["Kind"] == PROXY_DEFAULTS), None))

    @property
    def tracing(self) -> Tracing:
        """Return how Envoys trace requests."""
        return tracing_in(self.proxy_config)

    def _conflicts(self) -> Iterator[Conflict]:
        for name in ("intentions", "config_entries", "mesh_access_logs"):
            if getattr(self, name) and not self.acl_enabled:
                reason = "aclEnabled is false, and the mesh's rules need ACLs: remove one of the settings"
                yield Conflict([name], reason, value=NOT_SHOWN)
        for index, entry in enumerate(self.config_entries):
            kind, name = entry["Kind"], entry["Name"]
            if kind == INTENTIONS and name in self.intentions:
                reason = f"intentions also has {name}, and Consul has one entry for both: move its callers to Sources"
                yield Conflict(["config_entries"], reason, f"[{index}]", NOT_SHOWN)
            enabled = value_in(value_in(entry, "AccessLogs"), "Enabled")
            if kind == PROXY_DEFAULTS and self.mesh_access_logs and str(enabled).lower() == "false":
                reason = "it disables the access logs, and meshAccessLogs is true: remove one of the two"
                yield Conflict(["config_entries"], reason, f"[{index}]", NOT_SHOWN)
