"""The settings of monitoring: how Prometheus finds the agents' metrics, and where it runs. Pure."""

from collections.abc import Iterator, Sequence
from typing import Annotated, Literal

from consul_cluster.settings import CoreSettings
from consul_cluster.settings.setting import IN_PLACE, Setting, rolling
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import OptionalLabel


class MonitoringSettings(CoreSettings):
    """The settings of monitoring."""

    monitoring: Annotated[
        Literal["none", "annotations", "operator"],
        Setting(
            purpose="How Prometheus finds the agents' metrics and alerts",
            allowed="none, annotations (prometheus.io/… on the pods) or operator (ServiceMonitor and PrometheusRule)",
            change=rolling("to or from `annotations`: rolling update; else in place"),
        ),
    ] = "none"
    monitoring_namespace: Annotated[
        OptionalLabel,
        Setting(
            purpose="The namespace of Prometheus' pods, which may connect to the agents' HTTPS port",
            allowed="a namespace name; required if monitoring is not none",
            change=IN_PLACE,
        ),
    ] = ""

    def _conflicts(self) -> Iterator[Conflict]:
        if self.monitoring != "none" and not self.monitoring_namespace:
            yield Conflict(["monitoring_namespace"], "it is required if monitoring is not none")

    def _other_namespaces(self) -> dict[str, Sequence[str]]:
        return super()._other_namespaces() | {"monitoring_namespace": [self.monitoring_namespace]}
