"""The values inside the objects with which Flux, Argo CD and k3s install Consul's chart."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.plain_secrets import without_secret_comments
from consul_cluster.cli.convert.trees import Tree, at, flag_at, list_at, map_at, text_at
from consul_cluster.cli.convert.yaml_text import parsed

# The name, folder, archive or repository of the chart; not consul-esm or prometheus-consul-exporter.
_CHART = re.compile(r"(.*/)?((hashicorp|bitnami)-)?consul(-helm|-chart)?(-v?\d[\w.]*\.tgz|\.git)?/?")

# Keys whose values are in other objects or files, or that change what the chart renders.
_NOT_READ = "these values are not read: pass them as a file with consul in its name, and remove this key"
_UNREAD = {
    **dict.fromkeys(("valuesFrom", "valuesSecrets", "valueFileSecrets", "fileParameters"), _NOT_READ),
    "postRenderers": "patches of the chart's objects are not read: look for settings that do the same, and remove them",
}

# MaxNestedNameLevel in Helm's pkg/strvals.
_MOST_LEVELS = 30


@dataclass(frozen=True, eq=False)
class ReleaseValues(Document):
    """The values in a release. `text` has them below `prefix`, and they override those in `value_files`."""

    prefix: str = ""
    value_files: Sequence[str] = ()

    @cached_property
    def kind(self) -> str:
        """Return no kind, whatever keys the values have."""
        return ""


def unwrapped(document: Document) -> Iterator[Document | Note]:
    """Yield the values of a release of Consul's chart, with notes. Yield any other document as it is."""
    sources = _sources(document)
    of_consul = {path: source for path, source in sources.items() if _installs_consul(document, source)}
    if not of_consul:
        yield document
        text = "if this folder has Consul's chart, pass its values, and do not apply this object"
        folders = [path for path, source in sources.items() if _CHART.fullmatch(text_at(source, "path"))]
        yield from (Note(document.source, f"{path}.path", text, needs_action=False) for path in folders)
        return
    text = "left out, because this object installs the chart: delete it after the move (docs/how-to/migration.md)"
    yield Note(document.source, "", text, needs_action=False)
    places = ("spec.targetNamespace", "spec.destination.namespace", "metadata.namespace")
    if place := next((each for each in places if text_at(document.data, *each.split("."))), ""):
        text = "the new cluster runs in the namespace of the setting namespace, not in that of the release"
        yield Note(document.source, place, text, needs_action=False)
    for path, source in sources.items():
        if path in of_consul and document.group == "argoproj.io":
            yield from _values(document, f"{path}.helm", map_at(source, "helm"), _own_files(source))
        elif path in of_consul:
            yield from _values(document, path, source, _own_files(source))
        elif source.keys() & {"chart", "path"}:
            yield Note(document.source, path, "this source is left out with the chart: move it to its own Application")


def _sources(document: Document) -> dict[str, Tree]:
    """Return the parts of an object that each may name a chart, by their paths."""
    tool = (document.group.removeprefix("helm.").removeprefix("toolkit."), document.kind)
    if tool in (("fluxcd.io", "HelmRelease"), ("cattle.io", "HelmChart"), ("cattle.io", "HelmChartConfig")):
        return {"spec": map_at(document.data, "spec")}
    if tool not in (("argoproj.io", "Application"), ("argoproj.io", "ApplicationSet")):
        return {}
    path = "spec" if document.kind == "Application" else "spec.template.spec"
    spec = map_at(document.data, *path.split("."))
    several = {f"{path}.sources.{index}": map_at(each) for index, each in enumerate(list_at(spec, "sources"))}
    return several or {f"{path}.source": map_at(spec, "source")}


def _installs_consul(document: Document, source: Tree) -> bool:
    places = ("chart", "chart.spec.chart", "chart.name", "chart.path", "chartRef.name")
    names = [text_at(source, *place.split(".")) for place in places]
    if document.group != "argoproj.io":
        # A patch of kustomize has only the release's name.
        names.append(document.name)
    elif "helm" in source or "/hashicorp/" in text_at(source, "repoURL"):
        # Without a path, the chart is at the top of the repository. A source with only `ref` has files of values.
        is_ref = "ref" in source and "path" not in source
        names += [text_at(source, "path").strip("./"), "" if is_ref else text_at(source, "repoURL")]
    return bool(_CHART.fullmatch(next(filter(None, names), "")))


def _own_files(source: Tree) -> list[str]:
    """Return the values.yaml of a chart in a folder of the user's own repository, which Helm always reads."""
    of_flux = text_at(source, "chart", "spec", "chart")
    folder = of_flux if "/" in of_flux else text_at(source, "path")
    repository = text_at(source, "repoURL") or text_at(source, "chart", "spec", "sourceRef", "name")
    published = text_at(source, "chart") or re.search("hashicorp|bitnami|consul-k8s", repository)
    return [f"{folder}/values.yaml"] if folder and not published else []


def _values(document: Document, path: str, release: Tree, own_files: Sequence[str]) -> Iterator[Document | Note]:
    yield from (Note(document.source, f"{path}.{key}", text) for key, text in _UNREAD.items() if release.get(key))
    # Argo CD ignores `values` if there is a `valuesObject`.
    key = next((each for each in ("valuesObject", "valuesContent") if release.get(each)), "values")
    values, text, prefix = parsed(release.get(key)), document.text, f"{path}.{key}."
    if isinstance(release.get(key), str) and map_at(values):
        text, prefix = without_secret_comments(release[key]), ""
    if values and not map_at(values):
        yield Note(document.source, f"{path}.{key}", "this is not a YAML map: render or correct it, and convert again")
    values = map_at(values)
    for name, value in _parameters(release):
        if 0 < len(keys := parameter_keys(name)) <= _MOST_LEVELS and isinstance(keys[0], str):
            values = with_value(values, keys, value)
        else:
            yield Note(document.source, path, "Helm refuses the name of a parameter: correct it")
    named = [*list_at(release, "valueFiles"), *list_at(release, "chart", "spec", "valuesFiles")]
    files = [*own_files, *(file for file in map(text_at, named) if file.removeprefix("./") != "values.yaml")]
    yield ReleaseValues(document.source, text, values, document.default_namespace, prefix, files)


def _parameters(release: Tree) -> Iterator[tuple[str, Any]]:
    """Yield the names and values that become options `--set` of Helm."""
    yield from ((name, _typed(value)) for name, value in map_at(release, "set").items())
    for each in list_at(release, "parameters"):
        value = at(each, "value")
        yield text_at(each, "name"), text_at(value) if flag_at(each, "forceString") else _typed(value)


def _typed(value: object) -> Any:
    """Return a value as `helm --set` reads it: https://helm.sh/docs/intro/using_helm/."""
    text = text_at(value)
    if re.fullmatch(r"\{[^{}]*\}", text):
        return [_typed(item) for item in text[1:-1].split(",") if item]
    if re.fullmatch(r"0|-?[1-9][0-9]{0,17}", text):
        return int(text)
    return {"true": True, "false": False, "null": None}.get(text.lower(), text)


def parameter_keys(name: str) -> list[str | int]:
    r"""Return the keys and indexes in a name such as `ui.ingress.hosts[0].host`. `\.` is a dot in a key."""
    parts = re.findall(r"\[([0-9]{1,3})\]|((?:\\.|[^.\[])+)", name)
    return [int(index) if index else re.sub(r"\\(.)", r"\1", key) for index, key in parts]


def with_value(tree: Any, keys: Sequence[str | int], value: Any) -> Any:
    """Return nested maps and lists with a value below the keys."""
    if not keys:
        return value
    if isinstance(key := keys[0], str):
        return map_at(tree) | {key: with_value(at(tree, key), keys[1:], value)}
    items = list_at(tree) + [None] * (key + 1 - len(list_at(tree)))
    return [*items[:key], with_value(items[key], keys[1:], value), *items[key + 1 :]]
