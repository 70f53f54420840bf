"""The Events that tell the owner of a Service where transparent traffic differs from it."""

from collections.abc import Callable, Mapping, Sequence

from ..client import Client, Json
from ..events import EventWriter, warning
from ..kubernetes import Name
from .cluster_ips import destinations
from .differences import MANUAL, differences, is_called
from .mesh_state import MeshState

_REASON = "TransparentCalls"
_CLEARED = {"type": "Normal", "reason": _REASON, "message": "Transparent traffic follows this Service"}


def problems_of(state: MeshState) -> dict[Name, list[str]]:
    """Return the lines of the warning for each Service that needs one. Pure."""
    found = destinations(state)
    return {
        name: [
            *(f"{each.text}. {each.remedy}" for each in own),
            f"Only callers with a transparent proxy are affected: {MANUAL}",
        ]
        for name, own in differences(state, found).items()
        if is_called(name, found.get(name, ""), state)
    }


def event_of(name: Name, uid: str, problems: Sequence[str]) -> Json:
    """Return the Event of a Service. Pure."""
    return {
        **(warning(_REASON, problems) if problems else _CLEARED),
        "metadata": {"name": f"consul-mesh.{uid}"},
        "involvedObject": {"apiVersion": "v1", "kind": "Service", **name._asdict(), "uid": uid},
        "source": {"component": "consul-mesh-sync"},
    }


class ServiceEvents:
    """Reports on the state that `latest` returns, if any."""

    def __init__(self, kubernetes: Client, latest: Callable[[], MeshState | None]) -> None:
        self._writer, self._latest = EventWriter(kubernetes), latest
        self._state: MeshState | None = None
        self._problems: Mapping[Name, list[str]] = {}
        self._events: dict[Name, Json] = {}

    def report(self) -> None:
        """Write an Event for each result that two calls in a row find. The slices of one change arrive one by one."""
        if not (state := self._latest()):
            return
        earlier = self._problems
        if state is not self._state:
            self._state, self._problems = state, problems_of(state)
        self._events = {name: each for name, each in self._events.items() if name in state.services}
        for name in self._problems.keys() | self._events.keys():
            if (problems := self._problems.get(name, [])) == earlier.get(name, []):
                self._events[name] = event_of(name, state.services[name].uid, problems)
        self._writer.write(self._events.values())
        self._events = {name: each for name, each in self._events.items() if each["type"] == "Warning"}
