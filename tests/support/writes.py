"""A pod that writes a key each second, and the check that every acknowledged write is stored."""

import itertools
from collections.abc import Generator
from contextlib import contextmanager

from tests.support.consul import Consul, wait_for
from tests.support.pods import INSIDE, pod, running
from tests.support.stack import Stack

# The longest allowed time without an acknowledged write. An election takes about 2 s with raft_multiplier 1, and Consul
# holds a call for up to 7 s during an election (rpc_hold_timeout).
LONGEST_GAP_SECONDS = 10

# Longer than the allowed gap, so that a write that hangs fails the test.
WRITE_TIMEOUT_SECONDS = 3 * LONGEST_GAP_SECONDS

# Prints a line for each acknowledged write: its number and the time. After a refused one, Consul's error and the time.
WRITER = """
i=0
while :; do
    if answer=$(curl --silent --show-error --fail-with-body --max-time "$TIMEOUT" --cacert /tls/ca.pem \
        --header @/acl/header --request PUT --data "$i" "$SERVERS/v1/kv/written/$i"); then
        echo "$i $(date +%s)"
        i=$((i + 1))
    else
        echo "refused at $(date +%s): $answer"
    fi
    sleep 1
done
"""


@contextmanager
def writes(stack: Stack, consul: Consul) -> Generator[None]:
    """Write continuously through the servers' HTTPS Service. Retry a write that times out.

    At the end, check that every acknowledged write is stored, and that there was no long gap between two writes.
    """
    outputs = stack.outputs()
    token = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "writer"},
        "stringData": {"header": f"X-Consul-Token: {consul.token}"},
    }
    writer = pod(
        "writer",
        ["sh", "-c", WRITER],
        labels=INSIDE,
        env={"SERVERS": outputs["httpsAddress"], "TIMEOUT": str(WRITE_TIMEOUT_SECONDS)},
        volumes={
            "/tls": {"secret": {"secretName": outputs["secretName"]}},
            "/acl": {"secret": {"secretName": "writer"}},
        },
    )
    # Without a request, the writer gets no processor time while other pods start on a busy node, and reports a gap.
    writer["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "100m"}}
    with running(consul, token, writer):
        wait_for("first writes", lambda: acknowledged(consul))
        yield
        end = len(acknowledged(consul))
        wait_for("writes at the end", lambda: len(acknowledged(consul)) > end + 2)
        times = acknowledged(consul)
        gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
        last = gaps.index(max(gaps))
        line = f"{last} {times[last]}"
        assert max(gaps) <= LONGEST_GAP_SECONDS, f"no write for {max(gaps)} s after {line}{printed_after(line, consul)}"
    stored = consul.consul("kv", "get", "-keys", "written/").split()
    assert {f"written/{number}" for number in range(len(times))} <= set(stored)
    consul.consul("kv", "delete", "-recurse", "written/")


def acknowledged(consul: Consul) -> list[int]:
    """Return when each write was acknowledged, in seconds since the epoch. The index is the number of the write."""
    return [int(line.split()[1]) for line in consul.kubectl("logs", "writer").splitlines() if line[0].isdigit()]


def printed_after(line: str, consul: Consul) -> str:
    """Return the first lines that the writer has printed after this one."""
    return consul.kubectl("logs", "writer").partition(line)[2][:2000]
