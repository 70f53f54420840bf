"""Settings from a chart's values, by the table in addons/helm_values.py."""

import re
from collections.abc import Iterator, Sequence
from functools import reduce
from typing import Any

from consul_cluster.addons.helm_values import CHART_PATHS, CHART_SECTIONS, HELM_VALUES, counterpart
from consul_cluster.cli.convert.chart_defaults import UNSET, is_default, is_enabled, is_off, is_whole_chart
from consul_cluster.cli.convert.copied_values import copied, ui_service
from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.stack_config import Fallback
from consul_cluster.cli.convert.trees import Keys, Tree, at, flag_at, leaves, map_at, merged, nested, text_at
from consul_cluster.cli.convert.value_files import ValueFile, overridden, value_files
from consul_cluster.cli.convert.yaml_text import comments, key_lines

# The stack does the opposite if these are off.
_ALWAYS_ON = ("global.tls", "global.acls", "server", "client", "ui", "persistence")

# Values that the manifests depend on, by their names in older versions of the chart.
_RENAMED = {
    "global.bootstrapACLs": "global.acls.manageSystemACLs",
    "apiGateway.managedGatewayClass.serviceType": "connectInject.apiGateway.managedGatewayClass.serviceType",
}

# Switches that need a decision only without this other value of their group.
_NEEDS = {"ui.metrics.enabled": "baseURL", "ui.ingress.enabled": "hosts", "ingress.enabled": "hostname"}

_RANKS = {path: rank for rank, path in enumerate(HELM_VALUES)}
_GROUPS = {path[: dot.start()] for path in CHART_PATHS for dot in re.finditer(r"\.", path)}

# The values below `global.secretsBackend.vault`, by the key in the setting vaultCa.
_VAULT_KEYS = {
    "address": "connectCA.address",
    "role": "consulServerRole",
    "rootPkiPath": "connectCA.rootPKIPath",
    "intermediatePkiPath": "connectCA.intermediatePKIPath",
    "authPath": "connectCA.authMethodPath",
}

_VAULT_BY_HAND = {
    "connectCA.intermediatePKIPath": "two clusters cannot share this path: give the stack a new secrets engine, and "
    "bind the role to its servers' ServiceAccount (docs/how-to/addons/vault-ca.md)",
    "ca.secretName": "the stack does not read this Secret: copy its certificate to vaultCa.caCertificate",
    "connectCA.additionalConfig": "vaultCa has no further options, and none for Vault's namespaces: set the "
    "certificates' lifetimes and key types with consul connect ca set-config",
    "vaultNamespace": "the namespaces of Vault Enterprise are not supported: use paths in the root namespace",
}


def chart_values(documents: Sequence[Document]) -> Tree:
    """Return the values for Consul's chart. A later document overrides an earlier one."""
    values = reduce(merged, (each.values for each in value_files(documents) if isinstance(each, ValueFile)), Tree())
    for old, new in _RENAMED.items():
        if (value := at(values, *old.split("."))) and flag_at(values, old.partition(".")[0], "enabled", default=True):
            values = merged(values, nested(new.split("."), value))
    return values


def convert_values(documents: Sequence[Document]) -> Iterator[Outcome]:
    """Yield a part of the settings, or a note, for each value."""
    found = [*value_files(documents)]
    yield from (each for each in found if isinstance(each, Note))
    files = [each for each in found if isinstance(each, ValueFile)]
    yield from overridden(files)
    values = reduce(merged, (each.values for each in files), Tree())
    origins = [(each, _comments(each)) for each in reversed(files)]
    for keys, value in sorted(_units(values, ()), key=lambda unit: _RANKS.get(".".join(unit[0]), len(_RANKS))):
        path = ".".join(keys)
        file, remarks = next(each for each in origins if keys[-1] in map_at(each[0].values, *keys[:-1]))
        part = Fallback if _gives_way(keys, value, file) else Carried
        yield from _outcomes(part(file.document.file, path, {}, remarks.get(path, ())), keys, values)
    # Both are off by default, so callers must change even if no value names them.
    for path in ("global.tls", "global.acls") if files else ():
        yield Note("", "", counterpart(path).advice, needs_action=False)


def _units(values: Tree, parents: Keys) -> Iterator[tuple[Keys, Any]]:
    """Yield the largest groups of values that have one outcome."""
    for key, value in map_at(values, *parents).items():
        keys = (*parents, key)
        if map_at(value) and ".".join(keys) in _GROUPS and not is_off(values, keys):
            yield from _units(values, keys)
        else:
            yield keys, value


def _outcomes(origin: Carried, keys: Keys, values: Tree) -> Iterator[Outcome]:
    file, path, value, group = origin.source, origin.key, at(values, *keys), map_at(values, *keys[:-1])
    setting, advice, needs_action = counterpart(path)
    stays_on = path in _ALWAYS_ON or (".".join(keys[:-1]) in _ALWAYS_ON and keys[-1] in ("enabled", "manageSystemACLs"))
    if setting == "serverAddresses" and not is_enabled(values, "server"):
        advice = counterpart("externalServers").advice
    if needs_action and keys[0] in CHART_SECTIONS and path not in CHART_PATHS and path not in _GROUPS:
        yield Note(file, path, "the chart ignores this key too: check its spelling", needs_action=False)
    elif _has_unknown_switch(keys, value):
        yield Note(file, path, "a template switches this feature on or off: write true or false, and convert again")
    elif path in ("server", "client") and map_at(value):
        yield Note(file, path, counterpart(f"{path}.enabled").advice, needs_action=path == "server")
    elif _is_idle(values, keys) and not stays_on:
        yield Note(file, path, "empty, switched off or the chart's default, so the stack's defaults apply", False)
    elif ".".join(keys[:-1]) in ("ui.service", "service") and re.fullmatch("type|annotations|nodePorts?", keys[-1]):
        yield from ui_service(origin, group)
    elif path == "syncCatalog.toConsul" and not flag_at(value) and flag_at(group, "toK8S", default=True):
        yield Note(file, path, counterpart("syncCatalog").advice)
    elif path == "global.secretsBackend":
        yield from _vault_outcomes(origin, map_at(value, "vault"))
    elif path in _NEEDS:
        yield Note(file, path, advice, needs_action=_is_idle(values, (*keys[:-1], _NEEDS[path])))
    elif advice:
        yield Note(file, path, advice, needs_action)
    else:
        yield from copied(origin, setting, value)


def _vault_outcomes(origin: Carried, vault: Tree) -> Iterator[Outcome]:
    """Yield the outcomes of `global.secretsBackend`, whose group `vault` is enabled."""

    def value(path: str) -> str:
        return text_at(vault, *path.split(".")).strip().removeprefix("{}").strip()

    # With one of these empty, the chart uses the built-in CA.
    is_ca = all(value(path) for key, path in _VAULT_KEYS.items() if key not in ("role", "authPath"))
    yield Note(origin.source, origin.key, counterpart(origin.key).advice, needs_action=not is_ca)
    if not is_ca:
        return
    settings = {"vaultCa": {key: value(path) for key, path in _VAULT_KEYS.items() if value(path)}}
    yield origin._replace(key=f"{origin.key}.vault.connectCA", settings=settings)
    yield from (
        Note(origin.source, f"{origin.key}.vault.{path}", text) for path, text in _VAULT_BY_HAND.items() if value(path)
    )


def _has_unknown_switch(keys: Keys, value: Any) -> bool:
    switches = (leaf for path, leaf in leaves(value, keys) if re.search("[eE]nabled$|^default$|ACLs$", path[-1]))
    return any(re.match(r"[${]\{", text_at(each)) for each in switches)


def _is_idle(values: Tree, keys: Keys) -> bool:
    """Return whether a value asks for nothing: it is empty, switched off or a default that no setting takes."""
    path, value = ".".join(keys), at(values, *keys)
    if is_off(values, keys):
        return True
    if path in HELM_VALUES and not HELM_VALUES[path].advice:
        needless = path.startswith(("ui.", "service.")) and is_default(keys, value)
        return needless or all(leaf in UNSET for _, leaf in leaves(value)) or "".join(text_at(value).split()) == "{}"
    if map_at(value):
        return all(_is_idle(values, (*keys, key)) for key in value) or is_default(keys, value)
    # That a default of the chart is switched off matters for the manifests.
    is_false = value is False and (path not in HELM_VALUES or HELM_VALUES[path].needs_action)
    return is_false or value in UNSET or is_default(keys, value)


def _gives_way(keys: Keys, value: Any, file: ValueFile) -> bool:
    """Return whether nobody needs to act if the stack cannot take a value."""
    path = ".".join(keys)
    shipped = path in ("global.image", "image.tag") or (path, value) == ("server.replicas", 1)
    is_official = path != "global.image" or bool(re.match(r"(hashicorp/)?consul:|.*hashicorppreview/", text_at(value)))
    is_shipped = shipped and is_official and is_whole_chart(file.values)
    return path == "server.bootstrapExpect" or is_default(keys, value) or is_shipped


def _comments(file: ValueFile) -> dict[str, list[str]]:
    """Return the comments directly above each value, beside it and inside of it, by its path in the table."""
    text = file.document.text
    found, lines = comments(text), text.split("\n")
    by_path: dict[str, list[str]] = {}
    for path, line in key_lines(text) if found else ():
        path, first = path.removeprefix(file.prefix), line
        while path and path not in HELM_VALUES:
            path = path.rpartition(".")[0]
        while first - 1 in found and lines[first - 1].lstrip().startswith("#"):
            first -= 1
        by_path.setdefault(path, []).extend(found[each] for each in range(first, line + 1) if each in found)
    return by_path
