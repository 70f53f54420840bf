"""Which documents have values for Consul's chart. A folder also has those of other charts, and other YAML."""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import NamedTuple

from consul_cluster.addons.config_entries.names import KINDS
from consul_cluster.addons.helm_values import CHART_PATHS, CHART_SECTIONS
from consul_cluster.cli.convert.chart_defaults import UNSET, is_whole_chart
from consul_cluster.cli.convert.documents import CONFIG_ENTRY, Document
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.releases import ReleaseValues
from consul_cluster.cli.convert.trees import Tree, at, leaves, list_at, map_at, merged, text_at

_HASHICORP_SECTIONS = {*CHART_SECTIONS, "apiGateway", "controller", "enabled", "fullnameOverride", "nameOverride"}

# The charts' keys at the first two levels.
_KNOWN = {".".join(path.split(".")[:size]) for path in CHART_PATHS for size in (1, 2)}

# Keys that other charts hardly have.
_TELLING = """
    connectInject syncCatalog meshGateway ingressGateways terminatingGateways externalServers
    global.acls global.gossipEncryption global.federation global.peering global.imageK8S global.enableConsulNamespaces
    server.bootstrapExpect server.connect client.grpc client.join datacenterName gossipKey raftMultiplier localConfig
"""

_IMAGE = re.compile(r"(.*/)?consul(-enterprise)?([:@].*)?")

_CHOOSE = "if the file is for another chart, do not pass it; otherwise"
_RENDER = "these values of another chart have Consul's annotations: pass the output of helm template instead"


class ValueFile(NamedTuple):
    """The values for Consul's chart in a document. In the document's text, they are below `prefix`."""

    document: Document
    values: Tree
    prefix: str


def value_files(documents: Sequence[Document]) -> Iterator[ValueFile | Note]:
    """Yield the values for Consul's chart in the order in which Helm applies them, and notes on everything else."""
    found = [each for document in documents for each in _own_values(document)]
    yield from (each for each in found if isinstance(each, Note))
    files = [each for each in found if isinstance(each, ValueFile)]
    releases = [each.document for each in files if isinstance(each.document, ReleaseValues)]
    yield from _release_notes(releases, [each.document.file for each in files if each.document not in releases])
    wanted = [path for release in releases for path in release.value_files]
    named = [each for each in files if _names_consul(each, wanted)]
    folders = {PurePath(each.document.file).parent for each in named}
    for_hashicorp = any(each.values.keys() & (CHART_SECTIONS - {"global", "ui"}) for each in files)
    # A release's own values override its files.
    for file in sorted(files, key=lambda each: each.document in releases):
        name, of_bitnami = file.document.file, sorted(file.values.keys() & (_KNOWN - _HASHICORP_SECTIONS))
        generic = of_bitnami and not _is_certain(file) and not file.values.keys() & (CHART_SECTIONS - {"global"})
        if generic and for_hashicorp:
            yield Note(name, "", "left out, because these are not values of HashiCorp's chart", needs_action=False)
        elif named and file not in named and (generic or PurePath(name).parent not in folders):
            yield Note(name, "", f"left out, because any chart may have these keys: {_CHOOSE} put consul in its name")
        else:
            if not _is_certain(file):
                text = "read as values of Consul's chart: if they are another chart's, do not pass the file"
                yield Note(name, "", text, needs_action=False)
            ignored = sorted(file.values.keys() - _HASHICORP_SECTIONS) if for_hashicorp else []
            yield from (Note(name, key, "HashiCorp's chart ignores this key", needs_action=False) for key in ignored)
            yield file._replace(values={key: each for key, each in file.values.items() if key not in ignored})


def _own_values(document: Document) -> Iterator[ValueFile | Note]:
    data, file = document.data, document.file
    prefix = document.prefix if isinstance(document, ReleaseValues) else ""
    if root := _root(data):
        # Helm passes `global` on to every chart.
        shared = {key: each for key, each in map_at(data, "global").items() if f"global.{key}" in _KNOWN}
        values = merged(data[root], {"global": shared}) if shared else data[root]
        yield ValueFile(document, values, f"{prefix}{root}.")
        of_parent = (f"global.{key}" for key in map_at(data, "global").keys() - shared)
        for key in sorted({*data, *of_parent} - {root, "global"}):
            text = _RENDER if _has_annotations(data.get(key)) else "the key belongs to the parent chart: keep it there"
            yield Note(file, key, text, needs_action=text == _RENDER)
    elif isinstance(document, ReleaseValues) or _fits_chart(data):
        yield ValueFile(document, data, prefix)
    elif "Kind" in data or text_at(data, "kind") in KINDS:
        yield Note(file, "", CONFIG_ENTRY)
    elif _has_annotations(data):
        yield Note(file, "", _RENDER)
    elif _has_telling_key(data) or (_mostly_known(data) and not _has_other_image(data)):
        text = f"the file is left out, because this key does not fit Consul's chart: {_CHOOSE} remove the key"
        yield from (Note(file, key, text) for key in _unfit_keys(data))
        yield from (Note(file, key, "left out with its file", needs_action=False) for key in data)
    else:
        yield Note(file, "", "left out, because the file has no object and no values of Consul's chart", False)


def _root(data: Tree) -> str:
    """Return the key below which a parent chart has the values for Consul's; empty if there is none."""
    for key in sorted(data.keys() - _KNOWN, key=lambda key: (key != "consul", key)):
        values = map_at(data, key)
        telling = {"connectInject", "syncCatalog", *(("global", "server", "ui") if "consul" in key.lower() else ())}
        # An application's values also have the key `consul`, with an address or a switch.
        of_bitnami = key.lower() == "consul" and values.keys() - {"enabled"} and _mostly_known(values)
        if (of_bitnami or any(map_at(values, each) for each in telling)) and not _has_other_image(values):
            return key
    return ""


def _fits_chart(data: Tree) -> bool:
    # An application's chart puts its own pods into the mesh.
    if _has_other_image(data) or _has_annotations([data.get("podAnnotations"), data.get("annotations")]):
        return False
    if _has_telling_key(data):
        return _mostly_known(data) or any(map_at(data, key) for key in ("connectInject", "syncCatalog", "server"))
    return not _unfit_keys(data) and not _has_annotations(data)


def _has_other_image(data: Tree) -> bool:
    image = text_at(data, "image") or text_at(data, "image", "repository")
    return image not in UNSET and not _IMAGE.fullmatch(image)


def _has_telling_key(data: Tree) -> bool:
    images = (text_at(data, "global", "image"), text_at(data, "server", "image"), text_at(data, "image", "repository"))
    named = text_at(data, "global", "name") == "consul" or any(map(_IMAGE.fullmatch, images))
    return named or any(at(data, *path.split(".")) is not None for path in _TELLING.split())


def _is_certain(file: ValueFile) -> bool:
    return bool(file.prefix) or isinstance(file.document, ReleaseValues) or _has_telling_key(file.values)


def _names_consul(file: ValueFile, of_releases: Sequence[str]) -> bool:
    """Return whether a file's content, its name, its folder's name or a release says that it is for Consul."""
    name = file.document.file
    in_name = any("consul" in part.lower() for part in PurePath(name).parts[-2:])
    return in_name or _is_certain(file) or any(_same_file(each, name) for each in of_releases)


def _has_annotations(value: object) -> bool:
    return "consul.hashicorp.com/" in json.dumps(value)


def _mostly_known(data: Tree) -> bool:
    return 2 * len(data.keys() - _unfit_keys(data)) > len(data)


def _unfit_keys(data: Tree) -> list[str]:
    """Return the keys at the first two levels that neither chart has in this form."""
    inner = [f"{key}.{each}" for key in ("global", "server", "client", "ui") for each in map_at(data, key)]
    # Kustomize and Consul's own configuration have these names with other types.
    unfit = [key for key in ("resources", "server", "ui") if list_at(data, key) or text_at(data, key)]
    unfit += ["image"] if _has_other_image(data) else []
    # Only HashiCorp's chart has this key, and only Bitnami's has the others.
    unfit += ["global.datacenter"] if data.keys() & {"replicaCount", "resources", "image", "service"} else []
    return [key for key in (*data, *inner) if key not in _KNOWN or key in unfit]


def _same_file(wanted: str, passed: str) -> bool:
    """Return whether a path in a release ends like that of a passed file. They begin in different folders."""
    parts = [part for part in PurePath(wanted).parts if part != ".." and not part.startswith("$")]
    return all(a == b for a, b in zip(parts[::-1], PurePath(passed).parts[::-1], strict=False))


def _release_notes(releases: Sequence[ReleaseValues], passed: Sequence[str]) -> Iterator[Note]:
    """Yield a to do for each file of a release that is not there, and one if there are several releases."""
    for release in releases:
        for wanted in release.value_files:
            if not any(_same_file(wanted, each) for each in passed):
                yield Note(release.file, wanted, "the release also has the values in this file: pass it too")
    if len({each.file.rpartition("/")[2] for each in releases}) > 1:
        text = "the values of several releases are merged, and a stack is one cluster: convert each release alone"
        yield from (Note(each.file, "", text) for each in releases)


def overridden(files: Sequence[ValueFile]) -> Iterator[Note]:
    """Yield a note for each value that a later file overrides. Another datacenter suggests another cluster."""
    later: Tree = {}
    for file in reversed(files):
        for keys, value in leaves(file.values) if not is_whole_chart(file.values) else ():
            if value is not None and at(later, *keys) not in (None, value):
                is_other = keys in (("global", "datacenter"), ("datacenterName",))
                other = "another file has another datacenter: pass the files of one cluster, or remove this key"
                text = other if is_other else "a later file, or a release's own values, override this key"
                yield Note(file.document.file, ".".join(keys), text, needs_action=is_other)
        later = merged(file.values, later)
