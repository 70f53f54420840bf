"""The objects of all files, by name and by label, so that no look-up visits every object."""

from collections.abc import Sequence

from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.trees import Tree, list_at, map_at, text_at


def pod_of(data: Tree) -> Tree:
    """Return an object's pod template, or the pod itself; empty for other objects, and for patches."""
    if data.get("kind") == "Pod":
        return data
    found = map_at(data, "spec", "jobTemplate", "spec", "template") or map_at(data, "spec", "template")
    return found if list_at(found, "spec", "containers") and not is_patch(data) else {}


def is_patch(data: Tree) -> bool:
    """Return whether a workload is only a part of one, as a patch of kustomize is."""
    spec = map_at(data, "spec", "jobTemplate", "spec") or map_at(data, "spec")
    if text_at(data, "apiVersion") == "apps/v1":
        return "selector" not in spec
    has_image = any(text_at(each, "image") for each in list_at(spec, "template", "spec", "containers"))
    return text_at(data, "apiVersion").startswith("batch/") and not has_image


def containers_of(pod: Tree) -> list[Tree]:
    """Return the init containers and the containers of a pod."""
    return [map_at(each) for key in ("initContainers", "containers") for each in list_at(pod, "spec", key)]


class Inventory:
    """The objects of all files."""

    def __init__(self, objects: Sequence[Document]) -> None:
        self.objects = objects
        self._by_name = {(each.kind, each.namespace, each.name): each for each in objects}
        self._in_any_namespace = {(each.kind, each.name): each for each in objects}
        self._by_label: dict[tuple[str, str, str], dict[Document, None]] = {}
        self._services: dict[Document, list[Document]] = {}
        for each in objects:
            for key, value in map_at(pod_of(each.data), "metadata", "labels").items():
                self._by_label.setdefault((each.namespace, key, text_at(value)), {})[each] = None
        for service in (each for each in objects if each.is_service):
            for workload in self.selected(service.namespace, map_at(service.data, "spec", "selector")):
                self._services.setdefault(workload, []).append(service)

    def find(self, kind: str, name: str, namespace: str = "") -> Document | None:
        """Return an object, if the files have it. Without a namespace, search all namespaces."""
        return self._by_name.get((kind, namespace, name)) if namespace else self._in_any_namespace.get((kind, name))

    def selected(self, namespace: str, selector: Tree) -> list[Document]:
        """Return the workloads whose pods have all labels of a selector; none for an empty one."""
        groups = [self._by_label.get((namespace, key, text_at(value)), {}) for key, value in selector.items()]
        return [each for each in min(groups, key=len) if all(each in group for group in groups)] if groups else []

    def services(self, workload: Document) -> list[Document]:
        """Return the Services that select a workload's pods."""
        return self._services.get(workload, [])

    def namespace_labels(self, name: str) -> Tree:
        """Return the labels of a namespace, if the files have it."""
        return map_at(found.data, "metadata", "labels") if (found := self.find("Namespace", name)) else {}
