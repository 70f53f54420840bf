"""The differences between a namespace's entries and Consul's. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ..client import Json
from ..text import lower
from .checks import Team, ignored_options, requires_jwt
from .config_maps import Item, Mistake, event_of, read_config_maps


class Marks(NamedTuple):
    """The values of `managed-by` in the Meta of the teams' entries, and of the stack's."""

    team: str
    stack: str


class Change(NamedTuple):
    """A write of `entry`, or without one a deletion. `id` is KIND/NAME."""

    id: str
    modify_index: int
    entry: Json | None


@dataclass(frozen=True)
class Plan:
    """What a round must change, and what it knows for the Events.

    `config_maps` has their metadata by name. `removed` has the ConfigMap from which each entry to delete came.
    """

    changes: Sequence[Change]
    config_maps: Mapping[str, Json]
    items: Sequence[Item]
    mistakes: Sequence[Mistake]
    removed: Mapping[str, str]

    def events(self, refusals: Mapping[str, str]) -> list[Json]:
        """Return the Event of each ConfigMap. `refusals` has Consul's reasons, by the `id` of the changes."""
        problems, counts = {name: list[str]() for name in self.config_maps}, dict.fromkeys(self.config_maps, 0)
        for name, key, problem in self.mistakes:
            problems[name].append(f"{key}: {problem}")
        ignored = {name: list[str]() for name in self.config_maps}
        for name, key, entry in self.items:
            counts[name] += 1
            ignored[name] += (f"{key}: {_id(entry)}: {each}" for each in ignored_options(entry))
            if (own := _id(entry)) in refusals:
                problems[name].append(f"{key}: Consul refuses {own}: {refusals[own]}")
        for own, source in self.removed.items():
            # A deleted ConfigMap cannot show an Event, so all others report its remaining entries.
            for name in [source] if source in problems else problems:
                if own in refusals:
                    problems[name].append(f"the removed entry {own} stays until no other needs it: {refusals[own]}")
        return [
            event_of(metadata, counts[name], problems[name], ignored[name])
            for name, metadata in self.config_maps.items()
        ]


def make_plan(config_maps: Sequence[Json], entries: Iterable[Json], team: Team, marks: Marks) -> Plan:
    """Return the plan for a team's ConfigMaps and Consul's entries. Each change follows those on which it depends."""
    metadata = {each["metadata"]["name"]: each["metadata"] for each in config_maps}
    items, mistakes = read_config_maps(config_maps, team)
    live = {_id(each): each for each in entries if lower(each["Name"]) in team.services}
    writes, conflicts = list[Change](), list[Mistake]()
    for name, key, entry in sorted(items, key=lambda item: team.kinds.index(item.entry["Kind"])):
        old = live.get(_id(entry), {})
        # Consul adds defaults to an entry, so only this mark can say whether it is up to date.
        source = {"config-map": f"{team.namespace}/{name}", "config-map-version": metadata[name]["resourceVersion"]}
        mark = {"managed-by": marks.team, **source} | ({"jwt": "enforced"} if requires_jwt(entry) else {})
        if conflict := _conflict(old, marks):
            conflicts.append(Mistake(name, key, conflict))
        elif not mark.items() <= _meta(old).items():
            writes.append(Change(_id(entry), old.get("ModifyIndex", 0), entry | {"Meta": entry["Meta"] | mark}))
    # A key that cannot be read may have the new version of any entry, so its ConfigMap loses none.
    unreadable, declared = {each.config_map for each in mistakes}, {_id(each.entry) for each in items}
    sources = {
        own: _meta(entry).get("config-map", "").removeprefix(f"{team.namespace}/")
        for own, entry in sorted(live.items(), key=lambda each: -team.kinds.index(each[1]["Kind"]))
        if own not in declared and not _conflict(entry, marks)
    }
    removed = {own: source for own, source in sources.items() if source not in unreadable}
    deletions = (Change(own, live[own]["ModifyIndex"], None) for own in removed)
    return Plan([*writes, *deletions], metadata, items, [*mistakes, *conflicts], removed)


def _id(entry: Json) -> str:
    return f"{entry['Kind']}/{lower(entry['Name'])}"


def _meta(entry: Json) -> dict[str, str]:
    return dict(entry.get("Meta") or ())


def _conflict(live: Json, marks: Marks) -> str:
    manager = _meta(live).get("managed-by")
    if not live or manager == marks.team:
        return ""
    if manager == marks.stack:
        return f"the stack has the entry {_id(live)}, which wins: remove one of the two"
    return f"Consul has an entry {_id(live)} of somebody else: ask the stack's owner to delete it"
