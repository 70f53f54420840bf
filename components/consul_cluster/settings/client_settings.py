"""The settings of the clients: how many, how they are updated, and their resources. Pure."""

from typing import Annotated, Literal

from pydantic import Field

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Topic
from consul_cluster.settings.value_types import RESOURCES_ALLOWED, ResourceAmounts, Resources, Word, matching

# https://kubernetes.io/docs/setup/best-practices/cluster-large/
_MOST_NODES = 5000

Replicas = Annotated[int, Field(ge=0, le=_MOST_NODES)]
# Kubernetes' maxUnavailable: a number of pods, or a share of them. Kubernetes refuses zero and more than 100 %.
MaxUnavailable = Annotated[Word, matching("[1-9][0-9]{0,8}|([1-9][0-9]?|100)%", "a number or a percentage")]
# A rolling update waits this long for each client.
Seconds = Annotated[int, Field(ge=0, le=3600)]


class ClientSettings(Topic):
    """The settings of the clients."""

    client_replicas: Annotated[
        Replicas,
        Setting(
            purpose="The number of clients",
            allowed="a number from 0 to 5000",
            change=Change("in place, restarts no pod"),
        ),
    ] = 3
    client_kind: Annotated[
        Literal["StatefulSet", "DaemonSet"],
        Setting(
            purpose="How Kubernetes runs the clients. A StatefulSet runs `clientReplicas` of them. A DaemonSet runs "
            "one on every node, and ignores `clientReplicas`",
            allowed="StatefulSet or DaemonSet",
            change=Change(
                "rolling update of the servers, then replaces all clients at once; in production, first remove their "
                "protection",
                restarts_servers=True,
            ),
        ),
    ] = "StatefulSet"
    client_max_unavailable: Annotated[
        MaxUnavailable,
        Setting(
            purpose="How many clients a rolling update restarts at a time. For a StatefulSet, values other than 1 need "
            "Kubernetes 1.37, or its feature gate MaxUnavailableStatefulSet",
            allowed="a number, 1 or more, or a percentage of the clients from 1% to 100%; Kubernetes never rounds it "
            "to zero",
            change=Change("in place, restarts no pod"),
        ),
    ] = "1"
    client_min_ready_seconds: Annotated[
        Seconds,
        Setting(
            purpose="How long a client must be ready before a rolling update restarts the next one. Set it if "
            "programs register themselves, and need time to do so again after their client has restarted",
            allowed="seconds, from 0 to 3600",
            change=Change("in place, restarts no pod"),
        ),
    ] = 0
    client_resources: Annotated[
        Resources,
        Setting(
            purpose="A client's resource requests and limits, which replace the default as a whole",
            allowed=RESOURCES_ALLOWED,
            change=Change("rolling update of the clients"),
            in_production=Resources(
                requests=ResourceAmounts(cpu="100m", memory="256Mi", ephemeral_storage="512Mi"),
                limits=ResourceAmounts(cpu="2", memory="512Mi", ephemeral_storage="512Mi"),
            ),
        ),
    ] = Resources(requests=ResourceAmounts(cpu="50m", memory="64Mi"), limits=ResourceAmounts(memory="256Mi"))

    @property
    def stateful_clients(self) -> int:
        """Return the number of clients in the StatefulSet: none if a DaemonSet runs the clients."""
        return 0 if self.client_kind == DAEMON_SET else self.client_replicas
