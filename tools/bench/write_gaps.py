"""The longest pause between two writes. The load of the fault tests would take a third of two cores."""

import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from itertools import pairwise

from tests.support.consul import Consul, client_names
from tests.support.pods import pod, running

# Prints the time of each acknowledged write. The time-out is that of tests/support/load.py.
_WRITER = """
trap exit TERM
for address; do
    curl --silent --rate 10/s --max-time 1.5 --cacert /files/ca --header @/files/header --connect-to "::$address:" \
        --request PUT --write-out '%{stderr}%{http_code}\\n' 'https://localhost:8501/v1/kv/gaps?flags=[1-9999999]' \
        2>&1 >/dev/null | while read -r code; do read -r at _ </proc/uptime; [ "$code" != 200 ] || echo "$at"; done &
done
wait
"""


def uptime() -> float:
    """Return the time of the writer's clock."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


@contextmanager
def writing(consul: Consul, namespace: Consul, ca: str) -> Generator[Callable[[float], float]]:
    """Write ten times a second through each client. Yield a function for the longest gap after an `uptime`."""

    def longest_gap(start: float) -> float:
        end, times = uptime(), map(float, namespace.kubectl("logs", "writer").split())
        return max(b - a for a, b in pairwise([start, *sorted(each for each in times if start < each < end), end]))

    files = {"ca": ca, "header": f"X-Consul-Token: {consul.token}"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "writer"}, "stringData": files}
    command = ["sh", "-c", _WRITER, "sh", *(consul.member(client).address for client in client_names(3))]
    writer = pod("writer", command, volumes={"/files": {"secret": {"secretName": "writer"}}})
    writer["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "200m"}}
    with running(namespace, secret, writer):
        yield longest_gap
