"""The documents in a file, as editors, Helm and kubectl write them."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

import yaml

from consul_cluster.operations.convert.outcomes import Note
from consul_cluster.operations.convert.plain_secrets import without_secret_comments
from consul_cluster.operations.convert.trees import Tree, list_at, map_at, text_at
from consul_cluster.operations.convert.yaml_text import comments, dump, key_lines, load
from consul_cluster.operations.terminal import OperationError

_SEPARATOR = re.compile(r"^(?:---|\.\.\.|%YAML .*|(?:USER-SUPPLIED|COMPUTED) VALUES:)(?: +|$)", re.MULTILINE)

# By what the wrong line has.
_REMEDIES = {
    r"[{%]\{": "render the template first, for example with helm template",
    "[\t\xa0]": "replace tabs and non-breaking spaces with spaces",
    "```": "remove Markdown's backticks",
    "": "check the indentation, quotes, aliases and non-breaking spaces up to this line",
}


@dataclass(frozen=True)
class Document:
    """A chart's values, or an object of Kubernetes."""

    file: str
    text: str
    data: Tree
    default_namespace: str

    @property
    def kind(self) -> str:
        """Return the object's kind; empty for values."""
        return text_at(self.data, "kind") if self.data.keys() & {"apiVersion", "metadata"} else ""

    @property
    def group(self) -> str:
        """Return the object's API group."""
        return text_at(self.data, "apiVersion").rpartition("/")[0]

    @property
    def name(self) -> str:
        """Return the object's name."""
        return text_at(self.data, "metadata", "name")

    @property
    def namespace(self) -> str:
        """Return the namespace in which the object is applied."""
        return text_at(self.data, "metadata", "namespace") or self.default_namespace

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


def read_documents(file: str, content: bytes, namespace: str) -> Iterator[Document | Note]:
    """Yield the documents of a file. Raises OperationError, which quotes nothing: any line may have a secret."""
    line, heading, text_of_file = 1, "", _decoded(file, content)
    for part in _SEPARATOR.split(text_of_file):
        try:
            data = load(part)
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
        yield from _items(document)
    if heading:
        yield Note(file, "", "the comments after the last document are left out", needs_action=False)


def _decoded(file: str, content: bytes) -> str:
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeError:
        raise OperationError(f"{file} is not UTF-8 or UTF-16: save it as UTF-8") from None
    # JSON may have tabs, and kubectl cannot read it as the first of several YAML documents.
    with suppress(ValueError, RecursionError):
        return dump(json.loads(text))
    return re.sub(r"\r\n?", "\n", text)


def _items(document: Document) -> Iterator[Document]:
    """Yield the objects of a List, or the document itself."""
    if not (document.kind.endswith("List") and "items" in document.data):
        yield document
        return
    for index, item in enumerate(map(map_at, list_at(document.data, "items"))):
        yield Document(document.file, dump(item, () if index else document.comments), item, document.default_namespace)
