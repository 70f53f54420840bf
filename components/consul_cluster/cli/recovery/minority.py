"""Recover a cluster whose servers have lost the majority of their disks for good.

The server with the most recent Raft log becomes a cluster of its own by `peers.json`, and the others join it:
https://developer.hashicorp.com/consul/tutorials/operate-consul/recovery-outage
"""

import json
import re
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import Any

import typer

from consul_cluster.basics.quorum import majority
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.recovery.completion import wait_until_complete
from consul_cluster.cli.server import CA_CERTIFICATES, RESTART, Server, check_context
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import DATA_DIR, OWN_URL, VOTER_FILE
from consul_cluster.settings import MOST_SERVERS

# Kubernetes tries for half a minute to reach a node that is gone. A server that only answers late may have the data.
_CALL_SECONDS = 40

# Print what the server says about itself; or `empty` if no agent runs, because the server has no data.
_LOOK = f"""
about_agent || {{ [ $? = 7 ] && [ ! -e {VOTER_FILE} ] && echo empty; }}
"""

# Consul reads peers.json when it starts, and deletes it. Kubernetes restarts the container. Without a leader, there is
# nobody to whom the server could hand over.
_FORM_CLUSTER = f"""
leader=$(curl --silent --fail --max-time 5 {OWN_URL}/v1/status/leader)
[ "$(echo "$leader" | jq length)" = 0 ] || {{ echo "There is a leader now: $leader"; exit 1; }}
jq --null-input --arg id "$1" --arg address "$2" '[{{$id, $address, non_voter: false}}]' >{DATA_DIR}/raft/peers.json
(sleep 1; {RESTART}) >/dev/null 2>&1 &
"""


@dataclass(frozen=True, order=True)
class Survivor:
    """A server that has its data. The largest one has every committed write that any survivor has.

    Raft's servers vote by the same order: section 5.4.1 of https://raft.github.io/raft.pdf.
    """

    last_log_term: int
    last_log_index: int
    name: str
    id: str
    address: str
    voters: int
    """The number of voters that it knows."""
    leader: str
    """The address of the leader that it knows; empty without one."""

    def __str__(self) -> str:
        """Return how far the server's log goes."""
        return f"has data, and a log until entry {self.last_log_index} of term {self.last_log_term}"


Servers = Mapping[str, Survivor | str]
"""The servers by name: a survivor, EMPTY, or why a server does not answer."""

EMPTY = "has no data, and waits for a leader"


def look(stack: str, cluster: RecordedCluster) -> Servers:
    """Ask each server whether it has its data, and print the answers.

    This includes servers that are not declared any more, if they answer: an update that removes them may have failed.
    Raises OperationError if this is not the stack's cluster.
    """
    server = Server(cluster.naming, timeout_seconds=_CALL_SECONDS)
    names = cluster.naming.server_pods(MOST_SERVERS)
    server.kubectl("get", "pods")  # raises OperationError if Kubernetes does not answer
    with ThreadPoolExecutor(len(names)) as pool:
        answers = pool.map(_ask, [replace(server, pod=name) for name in names])
    declared = cluster.declared_servers
    found = {name: answer for name, answer in zip(names, answers, strict=True) if name in declared or _answers(answer)}
    for name, answer in found.items():
        print(f"{name}: {answer}", flush=True)
    if answering := [name for name, answer in found.items() if _answers(answer)]:
        check_context(stack, cluster, replace(server, pod=answering[0]).run(CA_CERTIFICATES))
    return found


def _answers(server: Survivor | str) -> bool:
    return server == EMPTY or isinstance(server, Survivor)


def recover_from_minority(stack: str, cluster: RecordedCluster, found: Servers, *, yes: bool) -> str:
    """Form a new majority with the survivors, and wait until the cluster is as declared; return a summary.

    `found` is what `look` returns. Raises OperationError if the cluster has a leader or could elect one, or if a server
    does not answer.
    """
    check_loss(found)
    first = max(answer for answer in found.values() if isinstance(answer, Survivor))
    if not yes:
        typer.confirm(f"Go on with the data of {first.name}? What only the lost disks had is lost", abort=True)
    Server(cluster.naming, first.name).run(_FORM_CLUSTER, first.id, first.address)
    wait_until_complete(stack, cluster)
    return f"The cluster has recovered with the data of {first.name}"


def check_loss(found: Servers) -> None:
    """Raise OperationError unless a minority has its data, all others are empty, and there is no leader. Pure.

    A server that does not answer may have writes that no other server has. If it started with its data after the
    recovery, Raft could take different entries for the same, because the new cluster goes on with the survivor's term.
    """
    survivors = [answer for answer in found.values() if isinstance(answer, Survivor)]
    for survivor in survivors:
        if survivor.leader:
            raise OperationError(f"{survivor.name} knows a leader, {survivor.leader}: the cluster needs no recovery")
    if silent := [name for name, answer in found.items() if not _answers(answer)]:
        raise OperationError(
            f"{', '.join(silent)} may still have data. Nothing was changed. Bring these servers back. If a disk is "
            "lost permanently, replace the node or the volume, so that the server starts without data. Then run the "
            "command again"
        )
    voters = max(survivor.voters for survivor in survivors)
    if len(survivors) >= majority(voters):
        raise OperationError(
            f"{len(survivors)} of {voters} voters have their data. They are a majority and can elect a leader: look at "
            "consul-cluster status, and at the logs of their pods"
        )


def _ask(server: Server) -> Survivor | str:
    try:
        said = server.run(_LOOK)
    except OperationError as error:
        return f"does not answer: {str(error).splitlines()[-1]}"
    return EMPTY if said == "empty\n" else survivor(json.loads(said))


def survivor(agent: Mapping[str, Any]) -> Survivor:
    """Return a server that has its data, from its answer to agent/self. Pure."""
    own, raft = agent["Config"]["NodeID"], agent["Stats"]["raft"]
    # [{Suffrage:Voter ID:79b5… Address:10.96.129.49:8300} {…}]
    members: list[tuple[str, str, str]] = re.findall(
        r"Suffrage:(\w+) ID:(\S+) Address:([^\s}]+)", raft["latest_configuration"]
    )
    return Survivor(
        last_log_term=int(raft["last_log_term"]),
        last_log_index=int(raft["last_log_index"]),
        name=agent["Config"]["NodeName"],
        id=own,
        address=next(address for _, id_, address in members if id_ == own),
        voters=sum(suffrage == "Voter" for suffrage, _, _ in members),
        leader=agent["Stats"]["consul"]["leader_addr"],
    )
