"""What Kubernetes adds to the objects that `kubectl get` prints. An apply would fail on it, or repeat it."""

import json
from collections.abc import Iterator
from contextlib import suppress

from consul_cluster.cli.convert.trees import Keys, Tree, at, list_at, map_at, text_at

_LAST_APPLIED = ("metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration")
_OF_SERVER = (
    *("uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"),
    *("managedFields", "selfLink", "ownerReferences"),
)
_COUNTERS = ("deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation")
_JOB_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")

# Kubernetes chooses these values, unless the last apply had the first of them.
_CHOSEN = {"Service": ("clusterIP", "clusterIPs"), "Pod": ("nodeName",), "Job": ("selector",)}


def controller_of(data: Tree) -> Tree:
    """Return the reference to the object that creates this one; empty if there is none."""
    owners = list_at(data, "metadata", "ownerReferences")
    return next((each for each in owners if at(each, "controller") is True), Tree())


def is_built_in(data: Tree) -> bool:
    """Return whether Kubernetes creates an object without naming an owner."""
    kind, metadata = text_at(data, "kind"), map_at(data, "metadata")
    marks = map_at(metadata, "labels") | map_at(metadata, "annotations")
    return _is_live(data) and (
        kind == "Event"
        or (kind, text_at(metadata, "name")) == ("ConfigMap", "kube-root-ca.crt")
        or (text_at(metadata, "namespace"), text_at(metadata, "name")) == ("default", "kubernetes")
        or (kind == "Endpoints" and any(key.startswith("endpoints.kubernetes.io/") for key in marks))
    )


def without_server_fields(data: Tree) -> Tree:
    """Return an object as its author could have written it."""
    # `kubectl apply` writes a new copy of the object.
    for keys in (_LAST_APPLIED, *(_server_fields(data) if _is_live(data) else ())):
        data = _without(data, keys)
    return data


def _is_live(data: Tree) -> bool:
    return any(text_at(data, "metadata", key) for key in ("uid", "resourceVersion"))


def _server_fields(data: Tree) -> Iterator[Keys]:
    yield ("status",)
    yield from (("metadata", key) for key in _OF_SERVER)
    yield from (("metadata", "annotations", key) for key in _COUNTERS)
    applied = None
    with suppress(ValueError, RecursionError):
        applied = json.loads(text_at(data, *_LAST_APPLIED))
    chosen = _CHOSEN.get(text_at(data, "kind"), ())
    manual = text_at(data, "spec", "clusterIP") == "None" or at(data, "spec", "manualSelector")
    if chosen and not manual and not at(applied, "spec", chosen[0]):
        yield from (("spec", key) for key in chosen)
        for labels in (("metadata", "labels"), ("spec", "template", "metadata", "labels")):
            yield from ((*labels, key) for key in _JOB_LABELS)


def _without(data: Tree, keys: Keys) -> Tree:
    """Return a map without a nested key, and without the maps that this leaves empty."""
    if keys[-1] not in map_at(data, *keys[:-1]):
        return data
    rest = _without(data[keys[0]], keys[1:]) if keys[1:] else None
    return data | {keys[0]: rest} if rest else {key: value for key, value in data.items() if key != keys[0]}
