"""Inputs for `consul-cluster convert`, and its results as data."""

from typing import Any

import yaml

from consul_cluster.cli.convert.conversion import converted
from consul_cluster.cli.convert.outcomes import report


class Converted:
    """The result for files with these texts or values, in the namespace shop."""

    def __init__(self, *files: Any, **options: Any) -> None:
        texts = (each if isinstance(each, str) else yaml.safe_dump(each) for each in files)
        result = converted({f"{index}.yaml": text.encode() for index, text in enumerate(texts)}, "shop", **options)
        self.config = {key.partition(":")[2]: each for key, each in yaml.safe_load(result.settings)["config"].items()}
        self.manifests = "---\n".join(result.manifests)
        self.objects = [*yaml.safe_load_all(self.manifests)]
        self.notes = result.notes
        self.to_do = report(note for note in result.notes if note.needs_action)
        self.printed = result.settings + self.manifests + report(result.notes)

    def named(self, kind: str) -> dict[str, Any]:
        return {each["metadata"]["name"]: each for each in self.objects if each["kind"] == kind}

    def annotations(self, kind: str = "Pod", name: str = "web") -> dict[str, str]:
        found = self.named(kind)[name]["metadata"].get("annotations", {})
        return {key.removeprefix("consul-cluster/"): value for key, value in found.items()}


def _annotations(values: dict[str, str]) -> dict[str, str]:
    return {f"consul.hashicorp.com/{key.replace('_', '-')}": value for key, value in values.items() if value}


def pod(name: str = "web", container: dict[str, Any] | None = None, **annotations: str) -> dict[str, Any]:
    metadata = {
        "name": name,
        "labels": {"app": name},
        "annotations": _annotations({"connect_inject": "true"} | annotations),
    }
    ports = [{"containerPort": 8080}, {"containerPort": 9090, "name": "admin"}]
    spec = {"containers": [{"name": "app", "ports": ports, **(container or {})}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def service(name: str = "web", **annotations: str) -> dict[str, Any]:
    metadata = {"name": name, "annotations": _annotations(annotations)}
    spec = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def resource(kind: str, name: str, **spec: Any) -> dict[str, Any]:
    group = "gateway.networking.k8s.io" if kind in ("Gateway", "HTTPRoute", "TCPRoute") else "consul.hashicorp.com"
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
