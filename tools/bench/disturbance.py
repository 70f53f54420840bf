"""Watch many instances, and the agents' memory, while something happens to the cluster."""

import time
from collections import Counter, deque
from collections.abc import Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field
from threading import Event
from typing import Any
from urllib.parse import quote

from tests.support.applications import ServersApi
from tests.support.consul import Consul, wait_for
from tests.support.load import Forward
from tools.bench.usage import usage

Instances = set[tuple[str, str]]
"""The IDs of healthy instances, each with its client."""

_CHECKS = 'CheckID == "serfHealth" or Name == "Readiness probe of main"'
_PASSING = f"health/state/passing?filter={quote(_CHECKS)}"

_LOOK_SECONDS, _USAGE_SECONDS = 0.5, 15


@dataclass
class Seen:
    """The longest absence of an instance, the agents that have restarted, and the most that one client has had."""

    absence_seconds: float = 0
    restarted: set[str] = field(default_factory=set[str])
    most_instances: int = 0
    most_mib: float = 0
    last: Instances = field(default_factory=set[tuple[str, str]])


@contextmanager
def disturbed(consul: Consul, count: int) -> Generator[Seen]:
    """Wait until so many instances are healthy, and watch them during the block."""
    seen, stop = Seen(), Event()
    with ExitStack() as stack:
        servers = deque(stack.enter_context(Forward(consul, server)) for server in consul.uids("server"))
        api = stack.enter_context(closing(ServersApi(servers, consul.token, seconds=5)))
        wait_for(f"{count} instances", lambda: len(dict(_healthy(api.insist("GET", _PASSING)))) == count, 120)
        expected = {*dict(_healthy(api.insist("GET", _PASSING)))}
        with ThreadPoolExecutor() as pool:
            watches = [
                pool.submit(_watch_instances, api, expected, seen, stop),
                pool.submit(_watch_agents, consul, seen, stop),
            ]
            try:
                yield seen
            finally:
                stop.set()
        for watch in watches:
            watch.result()


def _healthy(checks: Sequence[dict[str, Any]]) -> Instances:
    alive = {check["Node"] for check in checks if not check["ServiceID"]}
    return {(check["ServiceID"], check["Node"]) for check in checks if check["ServiceID"] and check["Node"] in alive}


def _watch_instances(api: ServersApi, expected: set[str], seen: Seen, stop: Event) -> None:
    """Note each absence, which lasts from an answer without the instance to the next one with it."""
    missing: dict[str, float] = {}
    while not stop.wait(_LOOK_SECONDS):
        if (checks := api.call("GET", _PASSING)) is not None:
            now, seen.last = time.monotonic(), _healthy(checks)
            seen.absence_seconds = max([seen.absence_seconds, *(now - since for since in missing.values())])
            missing = {name: missing.get(name, now) for name in expected - dict(seen.last).keys()}
            seen.most_instances = max([seen.most_instances, *Counter(node for _, node in seen.last).values()])


def _watch_agents(consul: Consul, seen: Seen, stop: Event) -> None:
    while not stop.wait(_USAGE_SECONDS):
        with suppress(AssertionError):
            seen.restarted |= {pod for pod, restarts in consul.restarts().items() if restarts}
            clients = (used.mib for pod, used in usage(consul, "consul").items() if pod.startswith("consul-client-"))
            seen.most_mib = max([seen.most_mib, *clients])
