"""Ask Kubernetes and all agents of a cluster at the same time."""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from consul_cluster.addons.catalog.names import SYNC
from consul_cluster.addons.gateways.names import gateway_name, gateway_service
from consul_cluster.addons.mesh.names import MESH_SYNC
from consul_cluster.addons.peering.names import PEER_WATCH
from consul_cluster.addons.team_rules.names import RULES_SYNC
from consul_cluster.basics.identity import AGENT, COMPONENT_LABEL, INSTANCE_LABEL, NAME_LABEL, SERVER, selector
from consul_cluster.cli.explain.service_steps import service_problems
from consul_cluster.cli.gateway_routes import refusal, routes_of
from consul_cluster.cli.merged_names import merged_names, name_paths
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import CA_CERTIFICATES, Server, check_context, export_lines
from consul_cluster.cli.status.last_update import update_problem
from consul_cluster.cli.status.peer_states import Peerings
from consul_cluster.cli.status.pod_problems import cannot_start, not_ready, refused_pod
from consul_cluster.cli.status.vault_ca import vault_problems
from consul_cluster.cli.terminal import OperationError
from consul_cluster.cli.token_check import token_problem
from consul_cluster.resources.agents.memory import NEED_METRICS
from consul_cluster.resources.consul.agent_config import DATA_DIR, DNS_PORT, HTTPS_PORT
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.kubernetes.pod_state import READY, pod_state
from consul_cluster.resources.kubernetes.scripts import read_program, with_library
from consul_cluster.settings import MOST_SERVERS
from consul_cluster.settings.generations import GOSSIP_KEYS, generation_name
from consul_cluster.state.record import GOSSIP_KEY
from consul_cluster.update.live.findings import by_name

# For Kubernetes' API, and for a pod that is not ready: Kubernetes tries for 30 s to reach a node that is gone.
_SHORT_TIMEOUT_SECONDS = 10

# For Pulumi, and for a pod that is ready or has answered: on a busy machine, parallel calls slow each other down.
# The pre-flight check also needs up to 20 s if a server does not answer.
_LONG_TIMEOUT_SECONDS = 60

# Each call runs a `kubectl`.
_CALLS_AT_ONCE = 16

# What a pod says if its agent refuses connections, as one without data that waits for a leader.
_NOT_RUNNING = "stopped"

# What only the pod knows, a line each. The certificate is read also if it has expired.
_POD = f"""
set +e
said=$(curl --verbose --silent --insecure --max-time 5 --output /dev/null https://localhost:{HTTPS_PORT}/ 2>&1)
about_agent || {{ [ $? = 7 ] && echo {_NOT_RUNNING}; exit; }}
echo
echo "$said" | sed -n 's/.* expire date: //p'
echo "$said" | sed -n 's/.* subject: //p'
df -P {DATA_DIR} | tail -n 1
echo $(about_agent 'metrics?format=prometheus' | grep -E '^({"|".join(NEED_METRICS)}) ' | cut -d ' ' -f 2)
"""

# `timeout` of busybox leaves a process that only process 1 could remove. In a client's pod, this is Consul, which does
# not do so.
_TIMEOUT = """
timeout() (
    tenths=${1}0
    shift
    "$@" &
    while [ "$tenths" -gt 0 ] && kill -0 $! 2>/dev/null; do
        sleep 0.1
        tenths=$((tenths - 1))
    done
    kill $! 2>/dev/null
    wait $!
)
"""

# The pre-flight check, which can also only look at the servers, or at the gossip keys of all members.
_PREFLIGHT = f"set +e\n{_TIMEOUT}{read_program(SCRIPTS / 'preflight.sh')}"

# No NetworkPolicy of the stack lets a server connect to this port.
_CONNECT = with_library(f'! connects "$1" {DNS_PORT} || echo open')


@dataclass(frozen=True)
class AgentAnswer:
    """What an agent's pod says. `log_index` is the last entry in a server's Raft log; a client has none."""

    version: str
    leads: bool
    knows_leader: bool
    log_index: int | None
    certificate_expiry: datetime
    certificate_subject: str
    disk_used_percent: int
    memory_need_bytes: int | None = None
    address: str = ""
    """The address that it advertises."""


@dataclass(frozen=True)
class Answers:
    """What the running cluster says.

    `pods` are the agents' pods as Kubernetes has them, and `agents` the answers of those that answer, by name. In the
    pods `stopped`, no agent runs. `workload_problems` say why Jobs, such as the checks of an update, cannot start, and
    which pods for peers are not ready. `cron_jobs` are the CronJobs, by name.
    `members` and `raft_peers` are those of agent/members and operator/raft/configuration, empty if no server answers.
    `unready` is why the pre-flight check would refuse to restart servers. `token_problem` is what is wrong with the ACL
    tokens; None if nothing is, or if no server answers. `update_problem` is what is wrong with the stack's last update.
    `peerings` is None if the cluster declares no peers, or if no leader answers. `isolation_problem` is empty
    unless a connection passes that a NetworkPolicy forbids.
    """

    pods: Mapping[str, Mapping[str, Any]]
    agents: Mapping[str, AgentAnswer]
    stopped: Collection[str] = ()
    workload_problems: Sequence[str] = ()
    cron_jobs: Mapping[str, Mapping[str, Any]] = field(default_factory=dict[str, dict[str, Any]])
    members: Sequence[Mapping[str, Any]] = ()
    raft_peers: Sequence[Mapping[str, Any]] = ()
    unready: Sequence[str] = ()
    token_problem: str | None = None
    update_problem: str | None = None
    peerings: Peerings | None = None
    isolation_problem: str = ""
    stack: str = "STACK"


def ask(stack: str, cluster: RecordedCluster) -> Answers:
    """Return what the cluster in kubectl's current context says.

    Raises OperationError if Kubernetes does not answer, if it has no pod of the cluster, or if this is not the stack's
    cluster.
    """
    with ThreadPoolExecutor(_CALLS_AT_ONCE) as pool:
        return replace(_ask(stack, cluster, pool), stack=stack)


def _ask(stack: str, cluster: RecordedCluster, pool: ThreadPoolExecutor) -> Answers:
    naming = cluster.naming
    server = Server(naming, timeout_seconds=_SHORT_TIMEOUT_SECONDS)
    update = pool.submit(update_problem, stack, _LONG_TIMEOUT_SECONDS)
    listed = server.objects("pods,jobs,cronjobs", selector({INSTANCE_LABEL: naming.name}))
    every_pod = by_name(listed, "Pod")
    pods = {name: pod for name, pod in every_pod.items() if pod["metadata"]["labels"].get(NAME_LABEL) == AGENT}
    job_pods = {name: pod for name, pod in every_pod.items() if "job-name" in pod["metadata"]["labels"]}
    workload_problems = [*cannot_start(job_pods), *_refused_pods(server, by_name(listed, "Job"))]
    cron_jobs = by_name(listed, "CronJob")
    if not pods:
        raise OperationError(
            "\n".join(workload_problems)
            or f"kubectl's current context has no pod of the cluster {cluster}: select the stack's Kubernetes cluster "
            f"with kubectl config use-context CONTEXT, or run pulumi up --stack {stack}"
        )
    syncs = (naming.of(SYNC), naming.of(MESH_SYNC), naming.of(RULES_SYNC))
    beside_agents = (*(gateway_name(naming, each) for each in cluster.gateways), naming.of(PEER_WATCH), *syncs)
    deployments = [name for name in beside_agents if name in cluster.deployments]
    workload_problems += not_ready(every_pod, deployments)
    asked = [replace(server, pod=name, timeout_seconds=_timeout_seconds(pod)) for name, pod in pods.items()]
    answers = dict(zip(pods, pool.map(_ask_pod, asked), strict=True))
    agents = {pod: answer for pod, answer in answers.items() if isinstance(answer, AgentAnswer)}
    stopped = [pod for pod, answer in answers.items() if answer == _NOT_RUNNING]
    servers = [pod for pod in agents if pods[pod]["metadata"]["labels"].get(COMPONENT_LABEL) == SERVER]
    if not servers:
        return Answers(pods, agents, stopped, workload_problems, cron_jobs, update_problem=update.result())
    # The leader, or else one with much data: others may know nothing about the cluster.
    best = max(servers, key=lambda pod: (agents[pod].leads, agents[pod].knows_leader, agents[pod].log_index or 0))
    server = replace(server, pod=best, timeout_seconds=_LONG_TIMEOUT_SECONDS)
    check_context(stack, cluster, server.run(CA_CERTIFICATES))
    isolation = pool.submit(_isolation_problem, server, {name: pods[name] for name in agents})
    keys = pool.submit(_findings, server, cluster, pods, "keys")
    voters = pool.submit(_findings, server, cluster, pods, "servers")
    # Without a leader, each call would wait for one in turn.
    server = server.prefetch(*_paths(cluster)) if agents[best].leads else server
    members = pool.submit(_members, server)
    raft_peers = pool.submit(_raft_peers, server)
    tokens = pool.submit(_token_problem, stack, cluster, server, leads=agents[best].leads)
    peerings = peerings_of(server) if cluster.peers else None
    workload_problems += [*_refused_routes(server, cluster), *_service_problems(server, cluster)]
    workload_problems += vault_problems(server, cluster, pool) if agents[best].leads else ()
    unready = voters.result()
    if unready is None:
        unready = ["The pre-flight check's look at the servers did not end: look again"]
    return Answers(
        pods,
        agents,
        stopped,
        workload_problems,
        cron_jobs,
        members.result(),
        raft_peers.result(),
        [*unready, *(keys.result() or ())],
        tokens.result(),
        update.result(),
        peerings,
        isolation.result(),
    )


def _paths(cluster: RecordedCluster) -> Iterator[str]:
    """Yield what the status reads from Consul's API."""
    yield from ("agent/members", "operator/raft/configuration?stale")
    if cluster.record.accessors.declared:
        yield from ("acl/tokens", "acl/token/self", "acl/auth-methods")
    if cluster.settings.get("apiGateways"):
        yield from ("config/http-route?stale", "config/tcp-route?stale")
    if cluster.vault_ca.is_on:
        yield from ("connect/ca/configuration", "connect/ca/roots", "catalog/datacenters")
    yield from name_paths(cluster.settings).values()


def _refused_pods(server: Server, listed: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Yield why Kubernetes creates no pod for unfinished Jobs."""
    for name, job in listed.items():
        if not job["status"].keys() & {"active", "succeeded", "failed", "conditions"}:
            failures = f"--field-selector=involvedObject.uid={job['metadata']['uid']},reason=FailedCreate"
            if events := server.objects("events", failures):
                yield refused_pod(name, events)


def _refused_routes(server: Server, cluster: RecordedCluster) -> Iterator[str]:
    with suppress(OperationError):
        for gateway in map(gateway_service, cluster.settings.get("apiGateways", ())):
            yield from filter(None, map(refusal, routes_of(server, gateway)))


def _service_problems(server: Server, cluster: RecordedCluster) -> Iterator[str]:
    with suppress(OperationError):
        yield from merged_names(server, cluster.settings)
    with suppress(OperationError):
        for service, problem in service_problems(server).items() if cluster.settings.get("registerServices") else ():
            yield f"The instances of the Service {service} are not up to date: {problem}"


def _timeout_seconds(pod: Mapping[str, Any]) -> int:
    return _LONG_TIMEOUT_SECONDS if pod_state(pod) == READY else _SHORT_TIMEOUT_SECONDS


def _ask_pod(server: Server) -> AgentAnswer | str:
    """Return what the pod of an agent says: _NOT_RUNNING, or nothing if the pod or the agent does not answer."""
    try:
        lines = server.run(_POD).splitlines()
    except OperationError:
        return ""
    if len(lines) != 5:
        return "".join(lines)
    said, expiry, subject, disk, memory = lines
    agent = json.loads(said)
    index = agent["Stats"].get("raft", {}).get("last_log_index")
    return AgentAnswer(
        version=agent["Config"]["Version"],
        leads=agent["Stats"]["consul"].get("leader") == "true",
        knows_leader=bool(agent["Stats"]["consul"].get("leader_addr")),
        log_index=None if index is None else int(index),
        certificate_expiry=datetime.strptime(expiry, "%b %d %H:%M:%S %Y GMT").replace(tzinfo=UTC),
        certificate_subject=subject,
        disk_used_percent=int(disk.split()[4].removesuffix("%")),
        memory_need_bytes=int(sum(map(float, memory.split()))) or None,
        address=agent.get("Member", {}).get("Addr", ""),
    )


def _isolation_problem(server: Server, pods: Mapping[str, Mapping[str, Any]]) -> str:
    """Return what to do if a server reaches a closed port of another of these agents; or else an empty string."""
    others = {name: ip for name, pod in pods.items() if name != server.pod and (ip := pod["status"].get("podIP"))}
    with suppress(OperationError):
        if (other := next(iter(others), None)) and server.run(_CONNECT, others[other]):
            return (
                f"NetworkPolicies are not enforced: {server.pod} reaches the closed port {DNS_PORT} of "
                f"{other}. So any pod can query Consul's DNS, and bypass the intentions of a mesh. "
                "Make the network plug-in enforce them, and delete any NetworkPolicy that allows all traffic"
            )
    return ""


def _members(server: Server) -> Sequence[Mapping[str, Any]]:
    with suppress(OperationError):
        return server.call("agent/members")
    return ()


def _raft_peers(server: Server) -> Sequence[Mapping[str, Any]]:
    """Return the servers in Raft, also without a leader."""
    with suppress(OperationError):
        return server.call("operator/raft/configuration?stale")["Servers"]
    return ()


def peerings_of(server: Server) -> Peerings | None:
    """Return the peerings of a server's cluster; None if no leader answers."""
    with suppress(OperationError):
        now = datetime.fromtimestamp(int(server.run("date +%s")), UTC)
        return Peerings(server.call("peerings") or (), now)
    return None


def _token_problem(stack: str, cluster: RecordedCluster, server: Server, *, leads: bool) -> str | None:
    # Without ACLs there are none. The record of an earlier version does not have them.
    if not cluster.record.accessors.declared:
        return None
    try:
        return token_problem(stack, cluster, server)
    except OperationError as error:
        # A server that has restarted knows no token until there is a leader, so only the leader's answer counts.
        if leads and "ACL not found" in str(error):
            return (
                f"The leader {server.pod} does not know the management token. If it has just been elected, look again "
                "in some seconds. Otherwise somebody has deleted the token, and the next leader creates it again: "
                f"kubectl --namespace {server.naming.namespace} delete pod {server.pod}"
            )
        return None


def _findings(server: Server, cluster: RecordedCluster, pods: Collection[str], part: str) -> list[str] | None:
    """Return what a part of the pre-flight check finds; None if it fails."""
    with suppress(OperationError):
        return server.run(export_lines(_environment(cluster, pods)) + _PREFLIGHT, part).splitlines()
    return None


def _environment(cluster: RecordedCluster, pods: Collection[str]) -> dict[str, str]:
    """Return the variables of the pre-flight check's script: components/consul_cluster/resources/jobs/preflight.py."""
    naming, servers = cluster.naming, cluster.declared_servers
    fingerprints = [
        cluster.record.fingerprints.get(generation_name(GOSSIP_KEY, generation), "")
        for generation in cluster.generations(GOSSIP_KEYS)
    ]
    return {
        "SERVERS": " ".join(servers),
        "EVERY_SERVER": " ".join(name for name in naming.server_pods(MOST_SERVERS) if name in (*servers, *pods)),
        "SERVER_SERVICE": naming.host(naming.name),
        "HTTPS_PORT": str(HTTPS_PORT),
        "GOSSIP_FINGERPRINTS": " ".join(fingerprints).strip(),
    }
