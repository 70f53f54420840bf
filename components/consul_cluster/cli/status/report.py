"""The state of a cluster: each agent, and what needs attention. Pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from cryptography import x509

from consul_cluster.addons.monitoring.alerts import FULL_DISK_PERCENT
from consul_cluster.addons.snapshots.names import SNAPSHOT, SNAPSHOT_TEST
from consul_cluster.basics.consul_versions import unmaintained_warning
from consul_cluster.basics.identity import CLIENT, COMPONENT_LABEL, DAEMON_SET
from consul_cluster.basics.quorum import majority
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import agent_container
from consul_cluster.cli.status.answers import AgentAnswer, Answers
from consul_cluster.cli.status.json_model import JsonModel
from consul_cluster.cli.status.objects import ObjectReport
from consul_cluster.cli.status.peer_states import PeerStatus, as_line, peer_problems, peer_states
from consul_cluster.cli.status.pod_problems import crashed
from consul_cluster.resources.agents.memory import HIGH_NEED_PERCENT, need_percent
from consul_cluster.resources.kubernetes.pod_state import READY, has_ended, pod_state
from consul_cluster.resources.trust.subject import generations_in
from consul_cluster.settings.generations import CA_KEYS, CERTIFICATE_KEYS, KEY_SETTINGS

# https://pkg.go.dev/github.com/hashicorp/serf/serf#MemberStatus
_MEMBER_STATUS = ("none", "alive", "leaving", "left", "failed")

_NO_POD = "none"

_NO_LEADER = (
    "No server leads, so nothing can be written. Bring servers back until a majority runs. If their disks are lost "
    "permanently, run consul-cluster recover"
)
_UNKNOWN_LEADER = (
    "No server said who leads, but there may be a leader. The machines or the network may be overloaded, or Consul may "
    "not know the tokens yet after a restore: run the command again"
)


class Agent(JsonModel):
    """An agent that is declared, or that is in the cluster. A field is None if it is unknown."""

    name: str
    pod: str
    """`Running` if the pod is ready, or else what Kubernetes says about it; `none` for an agent outside Kubernetes."""
    node: str | None
    member: str | None
    """Its status in the cluster: alive, leaving, left or failed."""
    raft: str | None
    """leader, voter or non-voter; None for clients."""
    log_index: int | None
    """The last entry in a server's Raft log."""
    version: str | None
    certificate_expiry: datetime | None
    disk_used_percent: int | None
    """The use of the disk with the agent's data."""
    memory_need_percent: int | None
    """The agent's need of memory, as a share of its limit: docs/reference/capacity.md."""


class Status(JsonModel):
    """The state of a cluster. Without `problems`, it is as declared, and nothing needs attention."""

    cluster: str
    namespace: str
    leader: str | None
    voters: int
    voters_that_answer: int
    """How many voters answer and have a pod that is ready."""
    tolerated_losses: int
    """How many more voters may fail while the cluster still accepts writes."""
    may_restart_servers: bool
    """Whether the pre-flight check finds no problem with the servers and the gossip keys, and new pods can start."""
    keys: Mapping[str, Sequence[int]]
    """The generations of each key that every agent had after the last successful update, by setting."""
    ca_expiry: datetime | None
    snapshots_scheduled: bool
    last_snapshot: datetime | None
    """When the last scheduled snapshot was saved."""
    last_snapshot_test: datetime | None
    """When a scheduled snapshot was last restored as a test."""
    agents: Sequence[Agent]
    peers: Sequence[PeerStatus]
    problems: Sequence[str]
    warnings: Sequence[str]
    """What is worth knowing although the cluster is as declared. It does not change the exit code."""


def status(cluster: RecordedCluster, answers: Answers, now: datetime, objects: ObjectReport | None = None) -> Status:
    """Return the state of a cluster, given the stack's state and what the running cluster says."""
    agents, objects = list(_agents(cluster, answers)), objects or ObjectReport()
    voters = [agent for agent in agents if agent.raft in ("leader", "voter")]
    # A server that is going down still answers for some seconds.
    answering = [agent for agent in voters if agent.name in answers.agents and agent.pod == READY]
    ca_expiry = min(map(_expiry, cluster.ca_certificates.values()), default=None)
    leader = next((agent.name for agent in agents if agent.raft == "leader"), None)
    peers = [*peer_states(cluster, answers.peerings)]
    unisolated = [*filter(None, [answers.isolation_problem])]
    needs_isolation = cluster.settings.get("meshNamespaces") and not cluster.settings.get("allowOpenMesh")
    unmaintained = sorted({*filter(None, map(unmaintained_warning, _images(answers)))})
    return Status(
        cluster=cluster.naming.name,
        namespace=cluster.naming.namespace,
        leader=leader,
        voters=len(voters),
        voters_that_answer=len(answering),
        tolerated_losses=max(len(answering) - majority(len(voters)), 0),
        may_restart_servers=leader is not None and not answers.unready and not objects.blocks_restart,
        keys={setting: cluster.generations(setting) for setting in KEY_SETTINGS},
        ca_expiry=ca_expiry,
        snapshots_scheduled=cluster.naming.of(SNAPSHOT) in answers.cron_jobs,
        last_snapshot=_last_success(answers, cluster.naming.of(SNAPSHOT)),
        last_snapshot_test=_last_success(answers, cluster.naming.of(SNAPSHOT_TEST)),
        agents=agents,
        peers=peers,
        problems=[
            *objects.problems,
            *_wrong_addresses(cluster, answers, objects.addresses),
            *answers.workload_problems,
            *crashed(answers.stack, answers.pods),
            *filter(None, (answers.update_problem, answers.token_problem)),
            *(answers.unready if leader else [_why_no_leader(cluster, answers)]),
            *_problems_of_agents(_declared(cluster, answers), agents),
            *_problems_of_keys(cluster, answers),
            *_problems_of_certificates(cluster, agents, ca_expiry, now),
            *_problems_of_cron_jobs(cluster, answers, now),
            *peer_problems(cluster, peers),
            *(unisolated if needs_isolation else ()),
        ],
        warnings=[*unmaintained, *objects.warnings, *(() if needs_isolation else unisolated)],
    )


def _agents(cluster: RecordedCluster, answers: Answers) -> Iterator[Agent]:
    """Yield the declared agents, and then the others that have a pod or have not left the cluster."""
    members: dict[str, str] = {member["Name"]: _MEMBER_STATUS[member["Status"]] for member in answers.members}
    raft_peers = {peer["Node"]: peer for peer in answers.raft_peers}
    outside = cluster.record.outside_agents
    declared = [*_declared(cluster, answers), *outside]
    not_left = [name for name, member in members.items() if member != "left"]
    others = {*answers.pods, *raft_peers, *not_left} - {*declared}
    if _on_every_node(cluster):
        # The client of a node that is gone has failed. Consul forgets it after 72 h.
        others -= {name for name in others - {*answers.pods} if name.startswith(f"{cluster.naming.clients}-")}
    for name in [*declared, *sorted(others)]:
        answer = answers.agents.get(name)
        yield Agent(
            name=name,
            pod=_NO_POD if name in outside else pod_state(answers.pods.get(name)),
            node=answers.pods.get(name, {}).get("spec", {}).get("nodeName"),
            member=members.get(name),
            raft=_raft(raft_peers.get(name), answer),
            log_index=answer and answer.log_index,
            version=answer and answer.version,
            certificate_expiry=answer and answer.certificate_expiry,
            disk_used_percent=answer and answer.disk_used_percent,
            memory_need_percent=answer and need_percent(agent_container(answers.pods[name]), answer.memory_need_bytes),
        )


def _declared(cluster: RecordedCluster, answers: Answers) -> list[str]:
    own = cluster.naming.client_pods(int(cluster.settings["clientReplicas"]))
    if _on_every_node(cluster):
        own = [name for name, pod in answers.pods.items() if pod["metadata"]["labels"].get(COMPONENT_LABEL) == CLIENT]
    return [*cluster.declared_servers, *own]


def _on_every_node(cluster: RecordedCluster) -> bool:
    return cluster.settings.get("clientKind") == DAEMON_SET


def _raft(peer: Mapping[str, Any] | None, answer: AgentAnswer | None) -> str | None:
    if not peer:
        # A leader that does not know the management token tells nobody who votes.
        return "leader" if answer and answer.leads else None
    if peer["Leader"]:
        return "leader"
    return "voter" if peer["Voter"] else "non-voter"


def _why_no_leader(cluster: RecordedCluster, answers: Answers) -> str:
    """Return what to do. Only servers that know no leader, or that do not run, show that there is none."""
    servers = cluster.declared_servers
    known = [answers.agents[name].knows_leader for name in servers if name in answers.agents]
    # A pod that runs and is not ready may have a server that leads.
    running = [name for name in servers if pod_state(answers.pods.get(name)).startswith(READY)]
    silent = [
        name
        for name in running
        if name not in (*answers.agents, *answers.stopped) and not has_ended(answers.pods[name])
    ]
    return _UNKNOWN_LEADER if any(known) or (not known and len(silent) >= majority(len(servers))) else _NO_LEADER


def _problems_of_agents(declared: Collection[str], agents: Sequence[Agent]) -> Iterator[str]:
    for agent in agents:
        if agent.pod == _NO_POD:
            if agent.member != "alive":
                yield f"{agent.name}, an agent outside Kubernetes, is {agent.member or 'unknown'} in the cluster"
        elif agent.name not in declared:
            yield (
                f"{agent.name} is not declared. If no update is running, run pulumi up, or find out who has started it"
            )
        elif (agent.member, agent.pod) != ("alive", READY):
            yield f"{agent.name} is {agent.member or 'unknown'} in the cluster; its pod: {agent.pod}"
        elif agent.version is None:
            yield f"{agent.name} does not answer"
        if (agent.disk_used_percent or 0) >= FULL_DISK_PERCENT:
            yield (
                f"The disk of {agent.name} is {agent.disk_used_percent} % full: "
                "docs/how-to/operations/scale.md, Enlarge the disks"
            )
        if (agent.memory_need_percent or 0) >= HIGH_NEED_PERCENT:
            yield (
                f"{agent.name} needs {agent.memory_need_percent} % of its memory limit. Raise the limit"
                f"{'' if agent.raft else ' or add clients, unless another client is down'}: docs/reference/capacity.md"
            )
    versions = sorted({agent.version for agent in agents if agent.version})
    if len(versions) > 1:
        yield f"The agents run different versions: {', '.join(versions)}. If no update is running, run pulumi up"


def _wrong_addresses(cluster: RecordedCluster, answers: Answers, addresses: Mapping[str, str]) -> Iterator[str]:
    for name, answer in answers.agents.items():
        if answer.address != addresses.get(name, answer.address):
            yield (
                f"{name} advertises the address {answer.address}, but its Service has {addresses[name]}: run kubectl "
                f"-n {cluster.naming.namespace} delete pod {name}"
            )


def _problems_of_keys(cluster: RecordedCluster, answers: Answers) -> Iterator[str]:
    declared = cluster.declared_generations
    for setting in KEY_SETTINGS:
        if declared[setting] != cluster.generations(setting):
            yield (
                f"{setting} is {declared[setting]}, but the last successful update had {cluster.generations(setting)}: "
                "run pulumi up"
            )
    expected = (declared[CA_KEYS], declared[CERTIFICATE_KEYS][0])
    for name, answer in answers.agents.items():
        cas, key = generations_in(answer.certificate_subject)
        if (cas, key) != expected:
            yield f"{name} has a certificate of CA {cas[0]} with key {key} and trusts the CAs {cas}: run pulumi up"


def _problems_of_certificates(
    cluster: RecordedCluster, agents: Sequence[Agent], ca_expiry: datetime | None, now: datetime
) -> Iterator[str]:
    renewed = now + timedelta(hours=float(cluster.settings["certificateRenewalHours"]))
    for agent in agents:
        if agent.certificate_expiry and agent.certificate_expiry < renewed:
            yield f"The certificate of {agent.name} ends on {agent.certificate_expiry:%F}: run pulumi up"
    if ca_expiry and ca_expiry < renewed:
        yield (
            f"The certificate of the CA ends on {ca_expiry:%F}: run pulumi up, or renew your own CA "
            "(docs/how-to/own-ca.md)"
        )


def _problems_of_cron_jobs(cluster: RecordedCluster, answers: Answers, now: datetime) -> Iterator[str]:
    for name, cron_job in answers.cron_jobs.items():
        if name == cluster.naming.logout:
            hours, remedy = 1, "dead pods keep their tokens. Read the log of its last pod"
        else:
            hours = int(cluster.settings["snapshotMaxAgeHours"])
            remedy = "docs/how-to/addons/snapshots.md, Know that they work"
        since = _last_success(answers, name) or datetime.fromisoformat(cron_job["metadata"]["creationTimestamp"])
        if since < now - timedelta(hours=hours):
            yield f"The CronJob {name} has not succeeded for {hours} h: {remedy}"


def _images(answers: Answers) -> Iterator[str]:
    return (agent_container(pod)["image"] for pod in answers.pods.values())


def _last_success(answers: Answers, cron_job: str) -> datetime | None:
    time = answers.cron_jobs.get(cron_job, {}).get("status", {}).get("lastSuccessfulTime")
    return datetime.fromisoformat(time) if time else None


def _expiry(certificate: str) -> datetime:
    return x509.load_pem_x509_certificate(certificate.encode()).not_valid_after_utc


def as_text(status: Status) -> str:
    """Return a status as a table of the agents between a summary and the problems."""
    leader = f"{status.leader} leads" if status.leader else "no known leader"
    keys = "  ".join(f"{setting} {[*generations]}" for setting, generations in status.keys.items())
    rows = [
        ("AGENT", "MEMBER", "RAFT", "LOG", "VERSION", "CERTIFICATE", "DISK", "MEMORY", "NODE", "POD"),
        *(
            (
                agent.name,
                agent.member or "-",
                agent.raft or "-",
                "-" if agent.log_index is None else str(agent.log_index),
                agent.version or "-",
                f"{agent.certificate_expiry:%F}" if agent.certificate_expiry else "-",
                "-" if agent.disk_used_percent is None else f"{agent.disk_used_percent} %",
                "-" if agent.memory_need_percent is None else f"{agent.memory_need_percent} %",
                agent.node or "-",
                agent.pod,
            )
            for agent in status.agents
        ),
    ]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [
        f"Cluster   {status.cluster} in the namespace {status.namespace}",
        f"Servers   {leader}; "
        + (
            f"{status.voters_that_answer} of {status.voters} voters are ready, "
            f"and {status.tolerated_losses} more may fail"
            if status.voters
            else "no server tells who votes"
        ),
        f"Keys      {keys}",
        f"CA        until {status.ca_expiry:%F}" if status.ca_expiry else "CA        none yet",
        "Snapshot  "
        + (
            f"last saved {_shown(status.last_snapshot)}, last tested {_shown(status.last_snapshot_test)}"
            if status.snapshots_scheduled
            else "not scheduled: docs/how-to/addons/snapshots.md"
        ),
        *map(as_line, status.peers),
        "",
        *("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows),
        "",
        *(f"Warning: {warning}" for warning in status.warnings),
        "Problems:" if status.problems else "No problems",
        *(f"- {problem}" for problem in status.problems),
    ]
    return "\n".join(lines)


def _shown(time: datetime | None) -> str:
    return f"{time:%F %H:%M} UTC" if time else "never"
