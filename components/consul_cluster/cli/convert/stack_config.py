"""The settings that the preview accepts, and their text for Pulumi.STACK.yaml.

A validation takes as long as the settings are large, so parts are validated together. Only a refused group is halved.
"""

import json
import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import chain, groupby
from textwrap import indent
from typing import Any

from pydantic.alias_generators import to_snake

from consul_cluster.addons.config_entries.stack_entries import unusable_entries
from consul_cluster.addons.gateways.gateway_entries import CERTIFICATE_FILES, unusable_gateways
from consul_cluster.addons.helm_values import counterpart
from consul_cluster.addons.mesh.mesh_agents import closed_routes
from consul_cluster.all_settings import Settings
from consul_cluster.basics.consul_versions import dotted
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.basics.image_references import tag_version
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.convert.outcomes import Carried, Note
from consul_cluster.cli.convert.plain_secrets import secrets_in
from consul_cluster.cli.convert.trees import Tree, leaves, list_at, map_at, text_at
from consul_cluster.cli.convert.yaml_text import dump
from consul_cluster.resources.consul.merged_config import refused_configs
from consul_cluster.settings import Problem, SettingsError
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.quantities import quantity

# What the validation assumes. Only production needs a storageClass: development takes the default class, as Helm does.
_REQUIRED = {"environment": "development", "storageClass": "standard"}

_STORAGE_GUESS = "Check the name with kubectl get storageclass. Leave storageClass out if the stack has storageNodes"

# Keys of Consul's configuration for the features that stay out or have a setting, and the advice for each.
_UNSUPPORTED = {
    **dict.fromkeys(
        ("ca_provider", "ca_config"),
        "for Vault, set vaultCa (docs/how-to/addons/vault-ca.md); for other options, use consul connect ca set-config",
    ),
    **dict.fromkeys(
        ("retry_join_wan", "primary_gateways", "primary_datacenter", "enable_mesh_gateway_wan_federation"),
        counterpart("global.federation").advice,
    ),
}

# The lists that grow with the number of services. Their items do not depend on each other.
_LONG_LISTS = ("serviceLogins", "configEntries")

# The order of validation; "" stands for all other settings. The image is last, so an old one displaces no gateway.
_ORDER = ("", *_LONG_LISTS, "apiGateways", "image")


class Fallback(Carried):
    """A part that gives way to all others, such as a chart's default. Its refusal needs no action."""

    __slots__ = ()


class _DifferentValuesError(Exception):
    """Two parts have different values for one key."""


_Verdict = tuple[Carried, str]
"""A part, and why it is left out; an empty string if it is accepted."""


def stack_config(parts: Sequence[Carried]) -> tuple[str, list[Note]]:
    """Return the block `config:` with each part that fits the others, and a note for each other part."""
    unfit = [(part, _unfit(part.settings)) for part in parts]
    pending = sorted((part for part, reason in unfit if not reason), key=_stage)
    accepted: list[Carried] = []
    refused: list[_Verdict] = []
    # A refused part gets a second try: an intention may need a gateway, which needs other entries.
    for _ in range(2):
        refused = []
        for (_, stage), group in groupby(pending, _stage):
            config, key = _with({}, accepted), _ORDER[stage]
            if key in _LONG_LISTS:
                verdicts = [*_list_verdicts(config, [*group], key)]
            else:
                verdicts = [*_verdicts(config if key else _shortened(config), [*group])]
            accepted += [part for part, reason in verdicts if not reason]
            refused += [(part, reason) for part, reason in verdicts if reason]
        pending = [part for part, _ in refused]
    notes = [_note(part, reason, accepted) for part, reason in (*unfit, *refused) if reason]
    notes += [note for part in accepted for note in _low_memory(part)]
    if (config := _with({}, accepted)).get("environment") == "production" and "storageClass" not in config:
        accepted.append(Carried("", "", {"storageClass": _REQUIRED["storageClass"]}, [f"# {_STORAGE_GUESS}"]))
        notes.append(Note("", "", f"the files name no StorageClass. {_STORAGE_GUESS}", needs_action=False))
    return _text(accepted), notes


def _low_memory(part: Carried) -> Iterator[Note]:
    """Yield a note for a memory limit below half of the default. Old charts have 100Mi in their values.yaml."""
    for key in (key for key in part.settings if text_at(part.settings, key, "limits", "memory")):
        limit = text_at(part.settings, key, "limits", "memory")
        default = Settings.model_fields[to_snake(key)].default.limits.memory
        if 2 * quantity(limit) < quantity(default):
            text = f"the memory limit {limit} in {key} is far below the default, {default}, so the pods may be killed"
            yield Note(part.source, part.key, f"{text}: compare it with docs/reference/benchmarks.md", False)


def _stage(part: Carried) -> tuple[bool, int]:
    return isinstance(part, Fallback), max(_ORDER.index(key) if key in _ORDER else 0 for key in part.settings)


def _note(part: Carried, reason: str, accepted: Sequence[Carried]) -> Note:
    if "storageClass" in part.settings and any(each.source == "--storage-class" for each in accepted):
        return Note(part.source, part.key, "--storage-class overrides it", needs_action=False)
    return Note(part.source, part.key, reason, needs_action=not isinstance(part, Fallback))


def _text(parts: Sequence[Carried]) -> str:
    config, comments = _with({}, parts), dict[str, list[str]]()
    for part in parts:
        comments.setdefault(next(iter(part.settings)), []).extend(part.comments)
    keys = [entry.key for entry in Settings.entries() if entry.key in config]
    block = "".join(dump({f"{PROJECT}:{key}": config[key]}, [*dict.fromkeys(comments.get(key, ()))]) for key in keys)
    return f"config:\n{indent(block, '  ')}"


def _unfit(settings: Tree) -> str:
    """Return why no stack can have a part, and what to do; or an empty string."""
    for keys, _ in leaves(settings):
        for key in _UNSUPPORTED.keys() & keys:
            return _UNSUPPORTED[key]
    if any(secrets_in(settings)):
        return "the value looks like a secret: the stack has its own tokens and keys; mount others with extraVolumes"
    return ""


def _verdicts(config: Tree, parts: Sequence[Carried], *, grows: bool = True) -> Iterator[_Verdict]:
    """Yield a verdict for each part. If the settings grow, a part must also fit the accepted parts ahead of it."""
    reason = _refusal(config, parts)
    if not reason or len(parts) == 1:
        yield from ((part, reason) for part in parts)
        return
    first = [*_verdicts(config, parts[: len(parts) // 2], grows=grows)]
    yield from first
    larger = _with(config, [part for part, refused in first if grows and not refused])
    yield from _verdicts(larger, parts[len(parts) // 2 :], grows=grows)


def _list_verdicts(config: Tree, parts: Sequence[Carried], key: str) -> Iterator[_Verdict]:
    """Yield a verdict for each part of a long list: first on its own items, then on the list's size."""
    alone = [*_verdicts(_shortened(config), parts, grows=False)]
    yield from ((part, reason) for part, reason in alone if reason)
    valid = [part for part, reason in alone if not reason]
    if not _refusal(config, valid):
        yield from ((part, "") for part in valid)
        return
    count = bisect_left(range(1, len(valid)), True, key=lambda size: bool(_refusal(config, valid[:size])))
    full, reason = _with(config, valid[:count]), _refusal(config, valid[: count + 1])
    items = {*map(repr, list_at(full, key))}
    yield from ((part, "" if items.issuperset(map(repr, part.settings[key])) else reason) for part in valid)


def _shortened(config: Tree) -> Tree:
    """Return the settings without the long lists, except for the entries that give gateways their protocols."""
    names = {"global", *(text_at(leaf) for _, leaf in leaves(config.get("apiGateways"), in_lists=True))}
    entries = [each for each in list_at(config, "configEntries") if each["Name"] in names]
    return config | {"serviceLogins": [], "configEntries": entries}


def _refusal(config: Tree, parts: Sequence[Carried]) -> str:
    """Return why the settings cannot have more parts, and what to do; or an empty string."""
    keys = [*dict.fromkeys(key for part in parts for key in part.settings)]
    try:
        larger = _with(config, parts)
    except _DifferentValuesError:
        return f"left out, because another key gives {keys[0]} a different value: keep one of the two"
    if larger.get("environment") == "production" and any(key.startswith(("ingress", "uiService")) for key in keys):
        return "left out, because the UI stays closed in production: remove it, and use kubectl port-forward"
    return ". ".join(_explained(problem, keys) for problem in problems_with(larger)) if parts else ""


def _explained(problem: Problem, keys: Sequence[str]) -> str:
    """Return a problem as the reason to leave out the settings with these keys."""
    # The index is that of an item which is not printed.
    path = re.sub(r"^\[\d+\]", "[]", problem.path)
    text = str(problem._replace(value=NOT_SHOWN, path=path)).removeprefix(f"{PROJECT}:")
    if problem.key == "image" and not problem.reason and tag_version(text_at(problem.value)):
        # The image has the right form, so only the last condition, the version, is not met.
        return f"image is left out, because the stack needs {problem.allowed.rpartition('; ')[2]}"
    if problem.key in keys:
        return f"left out, because {text}"
    if (keys[0], problem.key) == ("image", "apiGateways"):
        return f"image is left out, because API gateways need Consul {dotted(CERTIFICATE_FILES)} or later"
    return f"{keys[0]} is left out, because with it {text}"


def _with(config: Tree, parts: Sequence[Carried]) -> Tree:
    return _joined([config, *(part.settings for part in parts)])


def _joined(values: Sequence[Any]) -> Any:
    """Return the union of maps or of lists, or else the one value of all. Raises _DifferentValuesError."""
    if all(isinstance(each, dict) for each in values):
        keys = dict.fromkeys(key for each in values for key in map_at(each))
        return {key: _joined([each[key] for each in values if key in each]) for key in keys}
    if values[1:] and all(isinstance(each, list) for each in values):
        return [*{repr(item): item for item in chain(*values)}.values()]
    if any(each != values[0] for each in values):
        raise _DifferentValuesError
    return values[0]


def problems_with(config: Tree) -> list[Problem]:
    """Return what the preview of a new cluster refuses. The other checks in checks.py do not apply here."""
    texts = {key: value if isinstance(value, str) else json.dumps(value) for key, value in (_REQUIRED | config).items()}
    try:
        settings = Settings.parse(texts)
        settings.check_new_cluster()
    except SettingsError as error:
        return error.problems
    naming = Naming(AGENT, settings.namespace)
    configs = refused_configs(naming, settings, closed_routes(settings))
    return [*configs, *unusable_entries(naming, settings), *unusable_gateways(settings)]
