"""Additional labels and annotations."""

from collections.abc import Mapping
from typing import Any, cast

from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.settings import ObjectMetadata


def with_extra(metadata: ObjectMetaArgsDict, extra: ObjectMetadata) -> ObjectMetaArgsDict:
    """Return metadata with the user's labels and annotations added. The program's own values take precedence."""
    added = {"labels": extra.labels, "annotations": extra.annotations}
    own = cast("Mapping[str, Any]", metadata)
    merged = {key: {**values, **own.get(key, {})} for key, values in added.items() if values}
    return cast("ObjectMetaArgsDict", {**own, **merged})
