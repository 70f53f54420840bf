"""The setting that all syncs share. Pure."""

from typing import Annotated

from consul_cluster.addons.catalog.names import SYNC
from consul_cluster.addons.mesh.names import MESH_SYNC
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.addons.team_rules.settings import TeamRuleSettings
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.value_types import Image

DEFAULT_SYNC_IMAGE = "python:3.14.8-slim"


class SyncSettings(TeamRuleSettings):
    """The setting of the syncs."""

    sync_image: Annotated[
        Image,
        Setting(
            purpose="The image in which the syncs run. Only a cluster with `registerServices`, `externalServices` or "
            "`meshNamespaces` pulls it",
            allowed="an image with `python3` 3.11 or later and `cat` in its PATH, and with the tag of a version or "
            "with a digest",
            change=Change("in place, restarts the syncs and no agent"),
        ),
    ] = DEFAULT_SYNC_IMAGE

    @property
    def sync_roles(self) -> list[str]:
        """Return the roles of the syncs that run."""
        runs = {SYNC: self.syncs, MESH_SYNC: self.mesh_namespaces, RULES_SYNC: self.team_rules}
        return [role for role, wanted in runs.items() if wanted]
