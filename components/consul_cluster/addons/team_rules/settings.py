"""The setting of the teams' rules. Pure."""

from collections.abc import Iterator
from typing import Annotated

from consul_cluster.addons.mesh.settings import MeshSettings
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Conflict


class TeamRuleSettings(MeshSettings):
    """The setting of the teams' rules."""

    team_rules: Annotated[
        bool,
        Setting(
            purpose="Whether ConfigMaps with the label `consul-cluster/rules` in `meshNamespaces` carry intentions and "
            "other config entries, for the services that `serviceLogins` reserves for their namespace",
            allowed="true or false; true only with meshNamespaces",
            change=Change("in place, restarts no agent; `false` deletes these entries in Consul"),
        ),
    ] = False

    def _conflicts(self) -> Iterator[Conflict]:
        if self.team_rules and not self.mesh_namespaces:
            yield Conflict(["team_rules"], "add the teams' namespaces to meshNamespaces")
