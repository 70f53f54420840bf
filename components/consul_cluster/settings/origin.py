"""Where the settings come from: a stack's configuration, a program's arguments, and the outputs of resources. Pure."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

import pulumi
from pydantic.alias_generators import to_snake

from consul_cluster.basics.identity import PROJECT


@dataclass(frozen=True)
class Origin:
    """What is known about the settings besides their values. Equal settings may have different origins."""

    secret_keys: Collection[str] = frozenset()
    blank_keys: Collection[str] = frozenset()
    """The keys that the configuration has without a value."""
    inherited_keys: Collection[str] = ()
    """The settings that a renamed project has from keys with the original name."""
    config_name: str = field(default="", compare=False)
    """The prefix of the keys that the program reads from the stack's configuration; empty if it reads none."""
    python_keys: Collection[str] = field(default=(), compare=False)
    """The settings that only an argument in Python can change."""
    unknown: Mapping[str, bool] = field(default_factory=dict[str, bool], compare=False)
    """The settings that a preview does not know, and whether they have placeholders. Others have their default."""
    resources: Collection[pulumi.Resource] = field(default=(), compare=False)
    """The resources whose outputs the settings have."""

    def spelled(self, message: str) -> str:
        """Return a message that names each setting as the user writes it."""

        def spell(found: re.Match[str]) -> str:
            prefix, key = found["prefix"], found["key"]
            if key in self.python_keys:
                return to_snake(key)
            renamed = prefix and self.config_name and key not in self.inherited_keys
            return f"{self.config_name}:{key}" if renamed else found[0]

        return re.sub(rf"(?<![\w./-])(?P<prefix>{PROJECT}:)?(?P<key>[a-z]\w+)", spell, message)
