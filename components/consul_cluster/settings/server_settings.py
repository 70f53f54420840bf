"""The settings of the servers: how many, their resources, and where their data lies. Pure."""

import re
from collections.abc import Iterator
from typing import Annotated

from pydantic import Field

from consul_cluster.basics.quorum import tolerated_losses
from consul_cluster.settings.kubernetes_syntax import SUBDOMAIN
from consul_cluster.settings.quantities import quantity
from consul_cluster.settings.setting import Change, Setting, guarded, refused, rolling
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.value_types import (
    RESOURCES_ALLOWED,
    AbsolutePath,
    OptionalName,
    ResourceAmounts,
    Resources,
    Size,
    Word,
    first_repeated,
    matching,
    only,
)

MOST_SERVERS = 7

# Raft's log has files of 64 MiB.
_LEAST_STORAGE = quantity("256Mi")

# Directories of the operating system and of Kubernetes, and those that a node empties when it starts.
# https://refspecs.linuxfoundation.org/FHS_3.0/fhs-3.0.html
_SYSTEM_DIRECTORY = re.compile(
    r"/(bin|boot|dev|etc|lib(32|64|x32)?|lost\+found|proc|run|sbin|sys|tmp|usr|"
    r"var/(run|tmp|lib/(containerd|etcd|kubelet)))(/.*)?"
)

_OTHER_STATEFUL_SET = "Kubernetes would have to replace the servers' StatefulSet, which stops all servers at once"

ServerCount = Annotated[int, Field(ge=1, le=MOST_SERVERS), only(lambda servers: servers % 2 == 1)]
# The volumes' node affinity has it as the value of a label.
NodeName = Annotated[Word, matching(SUBDOMAIN, "a node's name: lower-case letters, digits, - and ., at most 63", 63)]


class ServerSettings(Topic):
    """The settings of the servers and their volumes."""

    server_replicas: Annotated[
        ServerCount,
        Setting(
            purpose="The number of servers",
            allowed="an odd number from 1 to 7; in production 3, 5 or 7",
            change=guarded(
                "in place, restarts no pod; refused if it removes more servers at once than the cluster tolerates "
                "losing, which is (n-1)/2, and one fewer together with a rolling update"
            ),
        ),
    ] = 3
    server_resources: Annotated[
        Resources,
        Setting(
            purpose="A server's resource requests and limits, which replace the default as a whole",
            allowed=RESOURCES_ALLOWED,
            change=rolling("rolling update of the servers"),
            # Ephemeral storage holds the log, and snapshots while a server sends them, which are smaller than its
            # memory. The request equals the limit, because GKE Autopilot lowers the limit to the request.
            in_production=Resources(
                requests=ResourceAmounts(cpu="500m", memory="1Gi", ephemeral_storage="4Gi"),
                limits=ResourceAmounts(cpu="4", memory="2Gi", ephemeral_storage="4Gi"),
            ),
        ),
    ] = Resources(requests=ResourceAmounts(cpu="100m", memory="128Mi"), limits=ResourceAmounts(memory="512Mi"))
    storage_size: Annotated[
        Size,
        Setting(
            purpose="The size of a server's volume",
            allowed='a quantity in bytes, such as "10Gi"; 256Mi or more',
            change=guarded("in place, restarts no pod; refused: a smaller size, and any change with storageNodes"),
        ),
    ] = "10Gi"
    storage_class: Annotated[
        OptionalName,
        Setting(
            purpose="The StorageClass of the servers' volumes. Without it and without storageNodes, a development "
            "stack chooses once: nodes with the label consul-cluster/local-disk=true, or else the default StorageClass",
            allowed="a StorageClass name, or empty; in production empty only if storageNodes lists the nodes",
            change=refused(_OTHER_STATEFUL_SET),
        ),
    ] = ""
    storage_nodes: Annotated[
        tuple[NodeName, ...],
        Setting(
            purpose="The nodes whose disks hold the servers' data: the first for consul-0, the second for consul-1, …",
            allowed="a list of node names: at least serverReplicas of them, in production each once; or empty, "
            "as it must be if storageClass is set",
            change=guarded("in place; refused: another node at a position that a server has used"),
        ),
    ] = ()
    storage_path: Annotated[
        AbsolutePath,
        Setting(
            purpose="The directory below which the data lies on each of storageNodes",
            allowed="an absolute path: a directory or a mounted disk that exists on each of storageNodes; not a "
            "system directory such as /etc or /tmp; no . and no .. between slashes",
            change=refused("the servers' volumes would be replaced, and the servers would start without their data"),
        ),
    ] = "/mnt/disks/local"
    allow_degraded: Annotated[
        bool,
        Setting(
            purpose="Whether an update may restart or remove servers of a degraded cluster. Set it for one "
            "update only, to repair the cluster",
            allowed="true or false",
            change=Change("in place; runs the pre-flight check and the health check again"),
        ),
    ] = False

    @property
    def names_storage(self) -> bool:
        """Return whether the settings say where the servers' data lies."""
        return bool(self.storage_class or self.storage_nodes)

    def _conflicts(self) -> Iterator[Conflict]:
        servers, nodes = self.server_replicas, self.storage_nodes
        if self.production and not tolerated_losses(servers):
            yield Conflict(["server_replicas"])
        elif self.storage_class and nodes:
            yield Conflict(
                ["storage_class"], "the data is either in volumes of this class or on storageNodes: remove one"
            )
        elif self.production and not self.names_storage:
            yield Conflict(
                ["storage_nodes"], "in production, the servers' data needs a place: set this or storageClass"
            )
        elif nodes and len(nodes) < servers:
            reason = f"storageNodes has {len(nodes)} nodes for serverReplicas = {servers}: add a node for each server"
            yield Conflict(["storage_nodes", "server_replicas"], reason)
        elif self.production and (twice := first_repeated(nodes)):
            reason = "it is there twice, and in production each server has a node of its own"
            yield Conflict(["storage_nodes"], reason, *twice)

    def _unfit_for_new_cluster(self) -> Iterator[Conflict]:
        if quantity(self.storage_size) < _LEAST_STORAGE:
            yield Conflict(["storage_size"])
        if _SYSTEM_DIRECTORY.fullmatch(self.storage_path):
            yield Conflict(["storage_path"])
