"""Deployments whose rollout an update waits for."""

from collections.abc import Mapping
from typing import Any

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import PodTemplateSpecArgsDict
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.engine.hooks import hooked
from consul_cluster.resources.kubernetes.annotations import WAIT_FOR_ROLLOUT, revision
from consul_cluster.resources.kubernetes.wait_reasons import watch_rollout

# Pulumi's default.
_WAIT_MINUTES = 10


def create_deployment(
    name: str,
    metadata: ObjectMetaArgsDict,
    template: PodTemplateSpecArgsDict,
    opts: pulumi.ResourceOptions,
    *,
    selector: Mapping[str, str],
    annotations: Mapping[str, str],
    **fields: Any,
) -> Deployment:
    """Create a Deployment, by default with one pod. `fields` are further fields of its spec."""
    spec: Any = {"replicas": 1, "selector": {"match_labels": selector}, "template": template, **fields}
    metadata = {**metadata, "annotations": {**annotations, **WAIT_FOR_ROLLOUT, REVISION_ANNOTATION: revision(spec)}}
    opts = hooked(opts, watch_rollout("Deployment", name, _WAIT_MINUTES, opts))
    return Deployment(name, metadata=metadata, spec=spec, opts=opts)
