"""Settings from a chart's values, by the table in addons/helm_values.py."""

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import reduce
from typing import Any

import yaml

from consul_cluster.addons.helm_values import CHART_SECTIONS, HELM_VALUES, counterpart
from consul_cluster.operations.convert.documents import Document
from consul_cluster.operations.convert.outcomes import Carried, Note, Outcome
from consul_cluster.operations.convert.trees import (
    Keys,
    Tree,
    at,
    flag_at,
    leaves,
    list_at,
    map_at,
    merged,
    nested,
    text_at,
)
from consul_cluster.operations.convert.yaml_text import comments, key_lines, load

_UNSET: tuple[object, ...] = (None, "", "-", [], {})

# Here, `enabled: false` does not switch off the other keys, or the stack does the opposite.
_NO_SWITCH = ("", "global", "global.tls", "ui", "persistence")
_ALWAYS_ON = ("global.tls", "global.acls", "server", "client", "ui", "persistence")

# Settings whose keys are carried over one by one, so that a refused key does not take the others with it.
_STRING_MAPS = ("extraEnvironment", "extraMetadata", "serviceMetadata", "ingressAnnotations", "nodeSelector")
_CONFIGS = ("serverConfig", "clientConfig")

# Settings for which the chart has a list of maps, and the key that counts in the first one.
_FIRST_ITEM = {"ingressHost": "host", "ingressTlsSecret": "secretName"}


def chart_values(documents: Sequence[Document]) -> Tree:
    """Return the values for Consul's chart. A later document overrides an earlier one."""
    return reduce(merged, map(_own_values, documents), Tree())


def _root(data: Tree) -> Keys:
    """Return the key below which a parent chart has the values for Consul's; none if they are at the top."""
    known = CHART_SECTIONS | {path.partition(".")[0] for path in HELM_VALUES}
    for key in sorted(data.keys() - known, key=lambda key: (key != "consul", key)):
        sections = map_at(data, key).keys()
        if ("consul" in key.lower() and sections & known) or sections & {"connectInject", "syncCatalog"}:
            return (key,)
    return ()


def _own_values(document: Document) -> Tree:
    # Helm passes `global` on to every chart.
    shared = {"global": document.data["global"]} if map_at(document.data, "global") else {}
    return merged(map_at(document.data, *_root(document.data)), shared)


def convert_values(documents: Sequence[Document]) -> Iterator[Outcome]:
    """Yield a part of the settings, or a note, for each value."""
    values, ranks = chart_values(documents), {path: rank for rank, path in enumerate(HELM_VALUES)}
    for document in documents:
        if root := _root(document.data):
            for key in sorted(document.data.keys() - {*root, "global"}):
                yield Note(document.file, key, "it belongs to the parent chart: keep it there", needs_action=False)
    origins = [(each.file, _own_values(each), _comments(each)) for each in reversed(documents)]
    for keys, value in sorted(_units(values, ()), key=lambda unit: ranks.get(".".join(unit[0]), len(ranks))):
        path = ".".join(keys)
        file, _, remarks = next(each for each in origins if keys[-1] in map_at(each[1], *keys[:-1]))
        setting, advice, needs_action = counterpart(path)
        if (_is_off(path, value) and path not in _ALWAYS_ON and not _stays_on(keys)) or (
            setting.startswith("ingress") and not flag_at(values, *keys[:-1], "enabled")
        ):
            yield Note(file, path, "empty or switched off, so the stack's defaults apply", needs_action=False)
        elif path in ("server", "client") and map_at(value):
            yield Note(file, path, counterpart(f"{path}.enabled").advice, needs_action=path == "server")
        elif advice:
            yield Note(file, path, advice, needs_action and not path.endswith("ingress.enabled"))
        else:
            yield from _copied(Carried(file, path, {}, remarks.get(path, ())), setting, value)


def _units(values: Tree, parents: Keys) -> Iterator[tuple[Keys, Any]]:
    """Yield the largest groups of values that have one outcome."""
    for key, value in values.items():
        path = ".".join(keys := (*parents, key))
        divided = any(each.startswith(f"{path}.") for each in HELM_VALUES)
        if map_at(value) and divided and (path in _NO_SWITCH or not _is_off(path, value)):
            yield from _units(value, keys)
        else:
            yield keys, value


def _is_off(path: str, value: Any) -> bool:
    if path not in _NO_SWITCH and not flag_at(value, "enabled", default=True):
        return True
    if path in HELM_VALUES and not HELM_VALUES[path].advice:
        return all(leaf in _UNSET for _, leaf in leaves(value)) or text_at(value) == "{}"
    if map_at(value):
        return all(_is_off(f"{path}.{key}", each) for key, each in value.items())
    # That a default of the chart is switched off matters for the manifests.
    return value in _UNSET or (value is False and (path not in HELM_VALUES or HELM_VALUES[path].needs_action))


def _stays_on(keys: Keys) -> bool:
    return ".".join(keys[:-1]) in _ALWAYS_ON and keys[-1] in ("enabled", "manageSystemACLs")


def _comments(document: Document) -> dict[str, list[str]]:
    """Return the comments directly above each value, beside it and inside of it, by its path in the table."""
    found, lines = comments(document.text), document.text.split("\n")
    by_path: dict[str, list[str]] = {}
    root = "".join(f"{key}." for key in _root(document.data))
    for path, line in key_lines(document.text):
        path, first = path.removeprefix(root), line
        while path and path not in HELM_VALUES:
            path = path.rpartition(".")[0]
        while first - 1 in found and lines[first - 1].lstrip().startswith("#"):
            first -= 1
        by_path.setdefault(path, []).extend(found[each] for each in range(first, line + 1) if each in found)
    return by_path


def _copied(origin: Carried, setting: str, value: Any) -> Iterator[Outcome]:
    """Yield the parts of the settings for a value, in the setting's form."""
    file, path, target = origin.source, origin.key, setting.split(".")
    if "{{" in json.dumps(value):
        yield Note(file, path, f"it has a template of Helm: write its result in {target[0]}")
        return
    if target[0] in (*_STRING_MAPS, *_CONFIGS, "tolerations") or setting.endswith("Resources"):
        value = _parsed(value, json.loads if setting in _CONFIGS else load)
    if setting in _FIRST_ITEM and list_at(value):
        for keys, _ in leaves(value, in_lists=True):
            if keys != ("0", _FIRST_ITEM[setting]):
                yield Note(file, ".".join((path, *keys)), "the Ingress has all paths of the first host", keys[0] != "0")
        value = at(value[0], _FIRST_ITEM[setting]) or value[0]
    value = in_form_of(setting, value)
    if target[0] in (*_STRING_MAPS, *_CONFIGS):
        for keys, leaf in leaves(value):
            part = nested([*target, *keys], leaf if setting in _CONFIGS else text_at(leaf) or leaf)
            yield origin._replace(key=".".join((path, *keys)), settings=part)
    else:
        switch = {"ingressEnabled": True} if setting == "ingressHost" else {}
        yield origin._replace(settings=nested(target, value) | switch)
    if path.startswith(("server.", "client.")) and not setting.startswith(("serv", "client", "storage")):
        yield Note(file, path, "its setting applies to both servers and clients", needs_action=False)


def _parsed(value: Any, parse: Callable[[str], Any]) -> Any:
    """Return the map or the list in a string of JSON or YAML, or else the value."""
    if isinstance(value, str):
        with suppress(yaml.YAMLError, ValueError, RecursionError):
            return parse(value)
    return value


def in_form_of(setting: str, value: Any) -> Any:
    """Return a value as a setting has it. A value of an unexpected form stays, so that validation names it."""
    if setting == "logLevel":
        return text_at(value).lower() or value
    if setting == "imagePullSecrets":
        return [at(each, "name") or each for each in list_at(value)] or value
    if setting == "extraEnvironment":
        return {text_at(each, "name"): at(each, "value") for each in list_at(value)} or value
    if setting.endswith("Resources"):
        given = [(keys, leaf) for keys, leaf in leaves(value) if leaf not in _UNSET]
        parts = (nested([key.replace("-storage", "Storage") for key in keys], leaf) for keys, leaf in given)
        return reduce(merged, parts, Tree())
    return value
