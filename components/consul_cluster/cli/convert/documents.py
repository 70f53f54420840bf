"""The documents in a file, as editors, Helm and kubectl write them."""

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import PurePath

import yaml

from consul_cluster.cli.convert.live_objects import controller_of, is_built_in, without_server_fields
from consul_cluster.cli.convert.outcomes import Note
from consul_cluster.cli.convert.plain_secrets import without_secret_comments
from consul_cluster.cli.convert.trees import Tree, list_at, map_at, text_at
from consul_cluster.cli.convert.yaml_text import SizeError, comments, dump, key_lines, load, load_json, rewritten
from consul_cluster.cli.terminal import OperationError

KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
"""The names of the file that kustomize reads."""

CONFIG_ENTRY = (
    "a config entry in Consul's own format is not read: write it in configEntries "
    "(docs/how-to/addons/intentions.md), or in the gateways' settings (docs/how-to/addons/gateways.md)"
)
"""The to do for a file that `consul config write` takes."""

_SEPARATOR = re.compile(r"^(?:---|\.\.\.|%YAML .*|(?:USER-SUPPLIED|COMPUTED) VALUES:)(?: +|$)", re.MULTILINE)

# The advice for invalid YAML, by a pattern in the invalid line.
_REMEDIES = {
    r"[{%]\{": "render the template first, for example with helm template",
    "[\t\xa0]": "replace tabs and non-breaking spaces with spaces",
    "```": "remove Markdown's backticks",
    "": "check the indentation, quotes, aliases and non-breaking spaces up to this line",
}


@dataclass(frozen=True, eq=False)
class Document:
    """A chart's values, or an object of Kubernetes. It equals only itself."""

    file: str
    text: str
    data: Tree
    default_namespace: str

    @cached_property
    def kind(self) -> str:
        """Return the object's kind; empty for values."""
        return text_at(self.data, "kind") if self.data.keys() & {"apiVersion", "metadata"} else ""

    @property
    def group(self) -> str:
        """Return the object's API group."""
        return text_at(self.data, "apiVersion").rpartition("/")[0]

    @cached_property
    def name(self) -> str:
        """Return the object's name."""
        return text_at(self.data, "metadata", "name")

    @cached_property
    def namespace(self) -> str:
        """Return the namespace in which the object is applied."""
        return text_at(self.data, "metadata", "namespace") or self.default_namespace

    @property
    def is_service(self) -> bool:
        """Return whether the object is a Service of Kubernetes. Other API groups have this kind too."""
        return self.kind == "Service" and not self.group

    @property
    def is_headless(self) -> bool:
        """Return whether a Service's name resolves to the addresses of its pods."""
        return text_at(self.data, "spec", "clusterIP") == "None"

    @property
    def source(self) -> str:
        """Return how notes name the document."""
        return f"{self.file}: {self.kind}/{self.name}" if self.kind else self.file

    @property
    def comments(self) -> list[str]:
        """Return all comments."""
        return [*comments(self.text).values()]

    def neighbor(self, kind: str, name: str) -> Tree:
        """Return a new object of the core API in the same namespace."""
        namespace = {"namespace": self.namespace} if text_at(self.data, "metadata", "namespace") else {}
        return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **namespace}}


def kustomize_advice(folder: PurePath) -> str:
    """Return how to convert a folder with a kustomization, which may change any of its objects."""
    return f"render it, as in kubectl kustomize {shlex.quote(str(folder))} | consul-cluster convert -"


def read_documents(file: str, content: bytes, namespace: str) -> Iterator[Document | Note]:
    """Yield the documents of a file. Raises OperationError, which quotes nothing: any line may have a secret."""
    path = PurePath(file)
    if path.suffix == ".hcl":
        is_entry = re.search(rb'(?im)^"?kind"? *=', content)
        yield Note(file, "", CONFIG_ENTRY) if is_entry else Note(file, "", "HCL is not read", needs_action=False)
        return
    text = _decoded(file, content)
    # JSON may have tabs, and kubectl cannot read it as the first of several YAML documents.
    found = [Document(file, "", data, namespace)] if (data := load_json(text)) else _of_yaml(file, text, namespace)
    for each in found:
        if isinstance(each, Note):
            yield each
        elif path.name in KUSTOMIZATIONS or each.group == "kustomize.config.k8s.io":
            yield Note(file, "", f"the kustomization is not applied: {kustomize_advice(path.parent)}")
        else:
            yield from _items(each)


def _of_yaml(file: str, text_of_file: str, namespace: str) -> Iterator[Document | Note]:
    line, heading = 1, ""
    for part in _SEPARATOR.split(text_of_file):
        try:
            data = load(part)
        except SizeError as error:
            raise OperationError(f"{file}, line {line}: {error}") from None
        except yaml.YAMLError as error:
            line += getattr(getattr(error, "problem_mark", None), "line", 0)
            wrong = text_of_file.split("\n")[line - 1 :][:1]
            remedy = next(text for sign, text in _REMEDIES.items() if re.search(sign, "".join(wrong)))
            raise OperationError(f"{file}, line {line}: this is not valid YAML: {remedy}") from None
        if data and not map_at(data):
            raise OperationError(f"{file}, line {line}: this is not a map: name only files with values or manifests")
        line += part.count("\n")
        if (text := without_secret_comments(part)) != part:
            yield Note(file, "", "comments that may have a secret are left out", needs_action=False)
        if not data:
            heading += "".join(f"{comment}\n" for comment in comments(text).values())
            continue
        text = heading + text.lstrip("\n").removesuffix("\n") + "\n"
        document, heading = Document(file, text, data, namespace), ""
        for key, count in Counter(path for path, _ in key_lines(text)).items():
            if count > 1:
                yield Note(document.source, key, "the key is there twice, and only the last one counts: merge them")
        yield document
    if heading:
        yield Note(file, "", "the comments after the last document are left out", needs_action=False)


def _decoded(file: str, content: bytes) -> str:
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeError:
        raise OperationError(f"{file} is not UTF-8 or UTF-16: save it as UTF-8") from None
    return re.sub(r"\r\n?", "\n", text)


def _items(document: Document) -> Iterator[Document | Note]:
    """Yield the objects of a List, or the document itself, without what Kubernetes has added."""
    if document.kind.endswith("List") and "items" in document.data:
        # In the API's own lists, such as a PodList, the items have no kind.
        header = {"apiVersion": document.data.get("apiVersion"), "kind": document.kind.removesuffix("List")}
        for index, item in enumerate(map(map_at, list_at(document.data, "items"))):
            data = header | item if header["kind"] else item
            text = "" if index else "".join(f"{comment}\n" for comment in document.comments)
            yield from _items(Document(document.file, text, data, document.default_namespace))
    elif is_built_in(document.data):
        yield Note(document.source, "", "left out, because Kubernetes creates it", needs_action=False)
    elif controller_of(document.data):
        yield document
    else:
        data = without_server_fields(document.data)
        if data is not document.data:
            yield Note(document.file, "", "fields that Kubernetes writes, such as status and uid, are left out", False)
        yield Document(document.file, _text_for(document, data), data, document.default_namespace)


def _text_for(document: Document, data: Tree) -> str:
    """Return a document's text with another value. JSON and the items of a List have no text but comments."""
    if all(line.startswith("#") for line in document.text.splitlines()):
        return document.text + dump(data, indents_lists=False)
    return document.text if data is document.data else rewritten(document.text, data)
