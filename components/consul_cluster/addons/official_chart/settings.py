"""The setting of HashiCorp's Helm chart beside this cluster. Pure."""

from collections.abc import Iterator
from typing import Annotated

from consul_cluster.settings import CoreSettings
from consul_cluster.settings.access_settings import NO_TOKENS
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import OptionalLabel


class ChartSettings(CoreSettings):
    """The setting of HashiCorp's Helm chart."""

    chart_namespace: Annotated[
        OptionalLabel,
        Setting(
            purpose="The namespace of HashiCorp's Helm chart, for the Gateway API. Its pods may connect to the "
            "servers, and it gets a Secret with the CA certificate and a token that may change ACLs, "
            "which `serviceKeys` rotates",
            allowed="a namespace name other than the cluster's; empty if aclEnabled is false",
            change=Change("in place; removing it revokes the token and keeps the namespace"),
        ),
    ] = ""

    def _conflicts(self) -> Iterator[Conflict]:
        if self.chart_namespace and not self.acl_enabled:
            yield Conflict(["chart_namespace"], NO_TOKENS)
