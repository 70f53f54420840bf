"""The names, settings and namespace that every part of a cluster needs."""

from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.basics.naming import Naming
from consul_cluster.settings import CoreSettings
from consul_cluster.state.update import Update


@dataclass(frozen=True)
class Cluster:
    """A cluster that is being declared.

    `namespace` is an output, so that objects in a new namespace are created after it.
    """

    naming: Naming
    settings: CoreSettings
    update: Update
    namespace: pulumi.Output[str]

    def metadata(self, name: str | None = None, component: str | None = None) -> ObjectMetaArgsDict:
        """Return the metadata of an object in the namespace. Without `name`, Pulumi generates a unique name."""
        metadata: ObjectMetaArgsDict = {"namespace": self.namespace, "labels": self.naming.labels(component)}
        return {**metadata, "name": name} if name else metadata
