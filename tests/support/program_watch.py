"""Watch the programs of docs/how-to/programs: their locks, their registrations, and their answers."""

import time
from collections import Counter
from collections.abc import Generator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from operator import itemgetter
from threading import Event
from typing import Any

from tests.support.consul import Consul, wait_for
from tests.support.program_pods import Program

# The key of each program's lock.
LOCKS = {
    "vault": "vault/core/lock",
    "patroni": "service/postgres/leader",
    "terraform": "terraform/shop/.lock",
    "pulumi": "pulumi/shop/.lock",
    "python": "python-app/leader",
    "go": "go-app/leader",
}

# How many healthy instances each service has. Only the primary of `postgres` is healthy.
INSTANCES = {"vault": 2, "postgres": 1, "hello": 1, "nomad-client": 1, "orders": 1, "python-app": 2, "go-app": 2}


def call(consul: Consul, path: str, *options: str) -> Any:
    """Return an answer of Consul's API. `options` are curl's."""
    return consul.api(path, "--max-time", "3", *options)


def holder(consul: Consul, program: str) -> tuple[str, int]:
    """Return the session that holds a program's lock, and how often the lock was acquired; no session if it is free."""
    # From all keys, because some programs delete the key with the lock.
    keys = {key["Key"]: key for key in call(consul, "kv/?recurse&consistent")}
    key = keys.get(LOCKS[program], {})
    return key.get("Session", ""), key.get("LockIndex", 0)


@contextmanager
def outlasting_sessions(consul: Consul) -> Generator[None]:
    """End the block only after Consul has ended the sessions with the usual TTL that nobody renews."""
    create = ("session/create", "--request", "PUT", "--data", '{"TTL": "15s"}')
    session = wait_for("session", lambda: call(consul, *create))["ID"]
    yield
    wait_for("end of the session", lambda: not call(consul, f"session/info/{session}"))


def incomplete(consul: Consul) -> dict[str, list[str]]:
    """Return the services that lack a healthy instance, with what their failing checks say.

    An instance that two clients list counts once.
    """
    checks: list[dict[str, str]] = call(consul, "health/state/any")
    failing = [check for check in checks if check["Status"] != "passing"]
    instance = itemgetter("ServiceName", "ServiceID", "Node")
    listed, sick = set(map(instance, checks)), set(map(instance, failing))
    healthy = Counter(name for name, _ in {(name, service_id) for name, service_id, _ in listed - sick})
    return {
        name: [f"{check['Node']}: {check['Output']}" for check in failing if check["ServiceName"] == name]
        for name, count in INSTANCES.items()
        if healthy[name] < count
    }


@dataclass(frozen=True)
class Probe:
    """Commands that run in a program's pod twice a second, and a part of what they must print."""

    program: Program
    script: str
    expected: str
    number: int = 0


@dataclass
class Seen:
    """What `watched` has seen."""

    absence_seconds: dict[str, float] = field(default_factory=lambda: dict.fromkeys(INSTANCES, 0.0))
    """The longest time for which each service lacked an instance."""
    failing: dict[str, list[str]] = field(default_factory=dict[str, list[str]])
    """What the failing checks of a service said when it last lacked an instance; empty if it was not registered."""
    wrong: dict[str, list[str]] = field(default_factory=dict[str, list[str]])
    """The wrong answers to each probe."""


@contextmanager
def watched(consul: Consul, probes: Mapping[str, Probe]) -> Generator[Seen]:
    """Watch the catalog and run probes during the block, and until all services are complete again."""
    seen, stop = Seen(), Event()
    with ThreadPoolExecutor(len(probes) + 1) as pool:
        catalog = pool.submit(_watch_catalog, consul, seen, stop)
        answers = {name: pool.submit(_answers, consul, probe) for name, probe in probes.items()}
        try:
            for probe in probes.values():
                wait_for("probe", lambda probe=probe: probe.program.shell(consul, "ls probing", probe.number))
            yield seen
            with suppress(AssertionError):  # the absence then fails the test of that program only
                wait_for("return of all instances", lambda: not incomplete(consul), 90)
        finally:
            stop.set()
            for probe in probes.values():
                probe.program.shell(consul, "rm -f probing", probe.number, check=False)
    catalog.result()
    for name, printed in answers.items():
        assert printed.result(), f"no answer of {name}"
        seen.wrong[name] = [answer for answer in printed.result() if probes[name].expected not in answer]


def _answers(consul: Consul, probe: Probe) -> list[str]:
    in_one_line = f"{{ {probe.script}\n}} 2>&1 | tr '\\n' ' '; echo"
    loop = f"cd /data; touch probing; while [ -e probing ]; do {in_one_line}; sleep 0.5; done"
    command = ("exec", probe.program.pods[probe.number], "--container=main", "--", "sh", "-c", loop)
    return probe.program.namespace(consul).kubectl(*command, timeout=600).splitlines()


def _watch_catalog(consul: Consul, seen: Seen, stop: Event) -> None:
    """Record the absences. An absence lasts from an answer without an instance to the next with it."""
    since: dict[str, float] = {}
    answers = 0

    def record(now: float) -> None:
        seen.absence_seconds |= {name: max(seen.absence_seconds[name], now - start) for name, start in since.items()}

    while not stop.wait(0.5):
        with suppress(AssertionError):  # the server restarts, or has no leader
            missing, now = incomplete(consul), time.monotonic()
            answers += 1
            record(now)
            seen.failing |= missing
            since = {name: since.get(name, now) for name in missing}
    assert answers, "the catalog has never answered"
    record(time.monotonic())
