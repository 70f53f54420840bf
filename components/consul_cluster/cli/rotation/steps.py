"""The steps of a rotation: one `pulumi up` for each value of the settings that list the generations of keys."""

import json
import re
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import typer
from pydantic import TypeAdapter, ValidationError
from pydantic.alias_generators import to_snake

from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import PROJECT
from consul_cluster.cli.recorded_clusters import RecordedCluster, cluster_of
from consul_cluster.cli.terminal import OperationError, TerminalError, run, run_in_terminal
from consul_cluster.settings.generations import GOSSIP_KEYS
from consul_cluster.settings.value_types import Generations
from consul_cluster.update.rules.changes import refusals

Step = Mapping[str, list[int]]
"""The generations that an update declares, by setting."""


@dataclass(frozen=True)
class Target:
    """A cluster of a stack; `options` are those of each `pulumi` command, and `yes` answers its questions."""

    stack: str
    options: Sequence[str]
    yes: bool
    component: str | None
    namespace: str | None

    def cluster(self) -> RecordedCluster:
        """Return the cluster as the stack's state has it now."""
        return cluster_of(self.stack, self.component, self.namespace)

    def pulumi(self, *arguments: str) -> list[str]:
        """Return a Pulumi command on the stack."""
        return ["pulumi", *arguments, "--stack", self.stack, *self.options]

    def config(self) -> dict[str, Mapping[str, Any]]:
        """Return the stack's configuration, with the defaults of its project."""
        return json.loads(run(self.pulumi("config", "--json")))

    @cached_property
    def project(self) -> str:
        """Return the name with which the keys of the settings begin."""
        # Pulumi.yaml gives a renamed project a key for each setting.
        projects = {key.partition(":")[0] for key in self.config() if key.endswith(f":{GOSSIP_KEYS}")}
        return min(projects - {PROJECT}, default=PROJECT)

    def key(self, setting: str, cluster: RecordedCluster) -> str:
        """Return the key from which the program reads a setting. Raises OperationError if it reads none."""
        key = cluster.record.configured_keys.get(setting)
        # A program may also read the key by itself.
        if key is None and f"{self.project}:{setting}" in self.config():
            return f"{self.project}:{setting}"
        if not key:
            raise OperationError(
                f"The program of this stack does not read {setting} from the stack's configuration, so nothing was "
                f"changed. Write Settings.from_config(…), without the argument {to_snake(setting)}, and run pulumi up. "
                "Or change the value in the program, one step at a time (docs/how-to/operations/rotate.md)"
            )
        return key

    def generations(self, settings: Sequence[str], cluster: RecordedCluster) -> Step:
        """Return settings of the stack, or the defaults of its project; what was confirmed if there is neither."""
        config = self.config()
        found: dict[str, list[int]] = {}
        for setting in settings:
            key, original = self.key(setting, cluster), f"{PROJECT}:{setting}"
            # As in Settings.of_stack.
            inherits = key == f"{self.project}:{setting}" and original in config
            if inherits and config.get(key, {}).get("value", "[1]") == "[1]":
                key = original
            value = config.get(key, {}).get("value", json.dumps(cluster.generations(setting)))
            try:
                found[setting] = list(TypeAdapter[tuple[int, ...]](Generations).validate_json(value))
            except ValidationError:
                (allowed,) = (entry.setting.allowed for entry in Settings.entries() if entry.key == setting)
                raise OperationError(f"{key} = {value} cannot be used; allowed: {allowed}") from None
        return found

    def wait_for_others(self, message: str) -> None:
        """Print what others must do before the next step. Go on when the user confirms it, or at once with `yes`."""
        print(message, flush=True)
        if not self.yes:
            typer.confirm("Continue?", abort=True)


def steps(setting: str, current: Sequence[int], confirmed: Sequence[int]) -> Iterator[list[int]]:
    """Yield the values of a setting that are still to come, each for one update. Pure.

    `current` is the setting now, and `confirmed` is what the last successful update confirmed of every agent. If they
    differ, an update was interrupted, so `current` comes first. A larger number is the newer key. From one key, which
    every agent has, a rotation begins.

    Raises OperationError if `current` would bring back an older key, takes the first step back, or skips a step.
    """
    first, *others = current
    check_settings_file(setting, current, confirmed)
    if list(current) != list(confirmed):
        yield [*current]
        if not others:
            return
    (second,) = others or [first + 1]
    if not others:
        yield [first, second]
    if second > first:
        yield [second, first]
    yield [max(first, second)]


def check_settings_file(setting: str, current: Sequence[int], confirmed: Sequence[int]) -> None:
    """Raise OperationError if `current` would bring back an older key, or if an update would refuse it. Pure."""
    if max(current) < max(confirmed) or any(each < max(confirmed) and each not in confirmed for each in current):
        key = f"{PROJECT}:{setting}"
        raise OperationError(
            f"{key} is {list(current)}, but the cluster has {list(confirmed)}: the settings file may be older than "
            f"the stack. Run pulumi config set {key} '{list(confirmed)}' first"
        )
    for refusal in refusals({setting: [*confirmed]}, {setting: [*current]}):
        raise OperationError(refusal)


@dataclass(frozen=True)
class Rotation:
    """A rotation: the settings, and functions that plan the steps and prove the result.

    `plan` returns the remaining steps, given the generations in the settings now, and the cluster. `prepare` is called
    before each step, with the cluster and the settings after the step. `prove` gets the cluster before and after the
    rotation, asks the agents, and returns what they have confirmed.
    """

    settings: Sequence[str]
    plan: Callable[[Step, RecordedCluster], Sequence[Step]]
    prove: Callable[[RecordedCluster, RecordedCluster], str]
    prepare: Callable[[RecordedCluster, Step], None] = lambda _cluster, _step: None


def rotate(target: Target, rotation: Rotation) -> str:
    """Take all steps of a rotation; return what the agents have confirmed at the end.

    Raises OperationError if a step fails. The same command goes on from there.
    """
    first = cluster = target.cluster()
    before = target.generations(rotation.settings, cluster)
    keys = {setting: target.key(setting, cluster) for setting in rotation.settings}
    try:
        coming = rotation.plan(before, cluster)
    except OperationError as error:
        raise OperationError(re.sub(rf"{PROJECT}:(\w+)", lambda key: keys.get(key[1], key[0]), str(error))) from None
    with _saying_how_to_go_on(target, rotation, coming[-1]):
        for number, step in enumerate(coming, 1):
            rotation.prepare(cluster, {**before, **step})
            shown = ", ".join(f"{setting} is {generations}" for setting, generations in step.items())
            print(f"Step {number} of {len(coming)}: {shown}", flush=True)
            cluster = _update(target, keys, before, step)
            before = {**before, **step}
        return rotation.prove(first, cluster)


@contextmanager
def _saying_how_to_go_on(target: Target, rotation: Rotation, last: Step) -> Generator[None]:
    """Say in an error of the block whether the same command continues, or would begin a rotation to newer keys."""
    try:
        yield
    except (OperationError, KeyboardInterrupt) as error:
        cluster = target.cluster()
        following = rotation.plan(target.generations(rotation.settings, cluster), cluster)[0]
        if any(max(generations) > max(last.get(setting, generations)) for setting, generations in following.items()):
            reason = str(error) or "its result was not checked to the end"
            raise OperationError(f"The rotation is complete, so do not run the command again. But {reason}") from None
        if isinstance(error, TerminalError):
            raise OperationError(
                f"{error}, or run the same consul-cluster command again: both continue from this step"
            ) from None
        raise


def _update(target: Target, keys: Mapping[str, str], before: Step, step: Step) -> RecordedCluster:
    """Take one step: change the settings, run `pulumi up`, and check in the state that every agent has confirmed it.

    Returns the cluster in the state after the update.
    """
    _configure(target, keys, step)
    run_in_terminal(target.pulumi("up", *(["--yes"] if target.yes else [])))
    cluster = target.cluster()
    ignored = [setting for setting, generations in step.items() if cluster.generations(setting) != generations]
    if ignored:
        _configure(target, keys, {setting: before[setting] for setting in ignored})
        unread = ", ".join(keys[setting] for setting in ignored)
        raise OperationError(
            f"pulumi up did not change the keys: the program of this stack does not read the setting {unread}. "
            "Change the value in the program, one step at a time (docs/how-to/operations/rotate.md)"
        )
    return cluster


def _configure(target: Target, keys: Mapping[str, str], step: Step) -> None:
    for setting, generations in step.items():
        run(target.pulumi("config", "set", keys[setting], json.dumps(generations)))
