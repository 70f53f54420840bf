"""The base of all topics of settings. Pure."""

from collections.abc import Iterator, Sequence
from typing import Annotated, Literal, NamedTuple

from consul_cluster.settings.setting import Setting, guarded
from consul_cluster.settings.value_types import SettingsModel


class Conflict(NamedTuple):
    """A value that does not fit other settings. The message names the first of the `fields` that is not a default."""

    fields: Sequence[str]
    reason: str = ""
    """What is wrong, and what to do; empty if the documentation of the setting says it."""
    path: str = ""
    value: object = None
    """The value at `path`; None for the whole setting."""


class Topic(SettingsModel):
    """The base of each topic, with the environment, on which many rules depend.

    A topic with rules overrides `_conflicts` or `_unfit_for_new_cluster`. `CoreSettings` calls those of all classes.
    """

    environment: Annotated[
        Literal["development", "production"],
        Setting(
            purpose="The profile: production enforces redundancy, ACLs and protection against deletion",
            allowed="development or production",
            change=guarded("to `production`: rolling update; to `development`: refused", restarts_servers=True),
        ),
    ]

    @property
    def production(self) -> bool:
        """Return whether the environment is production."""
        return self.environment == "production"

    def _conflicts(self) -> Iterator[Conflict]:
        """Yield the values that are valid alone, but do not fit the topic's other settings."""
        yield from ()

    def _unfit_for_new_cluster(self) -> Iterator[Conflict]:
        """Yield the values that a new cluster cannot have, but a running cluster may keep."""
        yield from ()
