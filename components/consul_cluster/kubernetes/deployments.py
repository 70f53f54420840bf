"""Deployments whose rollout an update waits for."""

from collections.abc import Mapping

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment, DeploymentSpecArgsDict
from pulumi_kubernetes.core.v1 import PodTemplateSpecArgsDict
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.kubernetes.annotations import WAIT_FOR_ROLLOUT


def create_deployment(
    name: str,
    metadata: ObjectMetaArgsDict,
    template: PodTemplateSpecArgsDict,
    opts: pulumi.ResourceOptions,
    *,
    selector: Mapping[str, str],
    annotations: Mapping[str, str],
    replicas: int = 1,
    recreate: bool = False,
) -> Deployment:
    """Create a Deployment. With `recreate`, its old pods end before the new ones start."""
    spec: DeploymentSpecArgsDict = {"replicas": replicas, "selector": {"match_labels": selector}, "template": template}
    if recreate:
        spec["strategy"] = {"type": "Recreate"}
    metadata = {**metadata, "annotations": {**annotations, **WAIT_FOR_ROLLOUT}}
    return Deployment(name, metadata=metadata, spec=spec, opts=opts)
