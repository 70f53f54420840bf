"""Wait for the outputs among the arguments of `Settings`."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from inspect import isawaitable
from typing import Any, cast

import pulumi

from consul_cluster.engine.output_values import UNKNOWN_TEXT, result_of
from consul_cluster.settings.placeholders import Unknown


@dataclass
class Argument:
    """The plain value of an argument, in which a preview may have an `Unknown`."""

    value: Any = None
    secret: bool = False
    resources: set[pulumi.Resource] = field(default_factory=set[pulumi.Resource])


def resolved(name: str, value: Any) -> Argument:
    """Return an argument when its outputs have their values. Raises RunError if an update does not know one."""
    argument = Argument()

    def plain(part: Any, source: frozenset[pulumi.Resource] | None = None) -> Any:
        if isinstance(part, pulumi.Output) or isawaitable(part):
            output: pulumi.Output[Any] = pulumi.Output.from_input(cast("Any", part))
            source, found = frozenset(result_of(output.resources())), result_of(output.future(with_unknowns=True))
            argument.resources |= source
            argument.secret |= result_of(output.is_secret())
            return plain(UNKNOWN_TEXT if found is None and not result_of(output.is_known()) else found, source)
        if isinstance(part, Mapping):
            return {key: plain(item, source) for key, item in cast("Mapping[Any, Any]", part).items()}
        if isinstance(part, list | tuple):
            return [plain(item, source) for item in cast("list[Any]", part)]
        if isinstance(part, type(pulumi.UNKNOWN)) or part == UNKNOWN_TEXT:
            if not pulumi.runtime.is_dry_run():
                raise pulumi.RunError(f"{name} has no value, because its resource has failed, or is no target")
            return Unknown(source)
        # The engine sends every number as a float.
        return int(part) if source is not None and isinstance(part, float) and part.is_integer() else part

    argument.value = plain(value)
    return argument
