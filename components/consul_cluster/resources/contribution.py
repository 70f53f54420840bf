"""What add-ons ask of the core, as plain values: addons/README.md. For a plain cluster, all are empty. Pure."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any, NamedTuple, cast

from pulumi_kubernetes.core.v1 import VolumeArgsDict

from consul_cluster.basics.kubectl import ANSWER_SECONDS
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.acl_tokens import Token
from consul_cluster.resources.consul.agent_config import ACL_DIR
from consul_cluster.resources.kubernetes.connections import Connection
from consul_cluster.resources.kubernetes.platform import Api
from consul_cluster.resources.kubernetes.references import Reference
from consul_cluster.settings import CoreSettings, Problem

STEP_FILES_DIR = f"{ACL_DIR}/policies"
"""Where the ACL Job has the files of its steps."""


class AclStep(NamedTuple):
    """A program that the ACL Job runs after it has created the tokens, with the management token.

    It must be idempotent, try for $STEP_TIMEOUT seconds, and exit with $REFUSED if another attempt would not help. Its
    `files` are in the folder STEP_FILES_DIR, except empty ones.
    """

    add_on: str
    program: Path
    environment: Mapping[str, str]
    files: Mapping[str, str] = {}


class Question(NamedTuple):
    """A call of `ask(*arguments, kubectl)`. Equal questions are asked once, so the arguments must be hashable.

    Without an answer within `seconds`, the update says that it has not checked the `subject`.
    """

    subject: str
    ask: Callable[..., Any]
    arguments: tuple[Any, ...] = ()
    seconds: float = ANSWER_SECONDS


class Inquiry(NamedTuple):
    """Questions to Kubernetes, and a function from their answers to problems and warnings.

    An answer is a KubectlError if Kubernetes gave none.
    """

    questions: Sequence[Question]
    judge: Callable[[Sequence[Any]], Iterable[Problem | str]]


@dataclass(frozen=True, kw_only=True)
class Contribution:
    """What one add-on asks of the core, or all together."""

    problems: Sequence[Problem] = ()
    """They end the update before the first resource is registered."""
    warnings: Sequence[str] = ()
    apis: Sequence[Api] = ()
    """The update is refused if Kubernetes lacks one."""
    references: Sequence[Reference] = ()
    """The update warns of each of these objects that does not exist."""
    inquiries: Sequence[Inquiry] = ()

    workloads: Sequence[str] = ()
    """The names of Jobs and Deployments in the cluster's namespace. Each gets a ServiceAccount and a NetworkPolicy."""
    connections: Sequence[Connection] = ()
    services: Sequence[str] = ()
    """The names of Services in the cluster's namespace, which `serviceMetadata` may have."""
    exposes_grpc: bool = False
    """Whether the servers' load balancers also have the gRPC port."""
    prefers_same_node: bool = False
    """Whether callers of a DaemonSet's API get the client on their node. It needs Kubernetes 1.34."""

    tokens: Sequence[Token] = ()
    implied_owners: Mapping[str, Sequence[str]] = field(default_factory=dict[str, Sequence[str]])
    """Services for which only the pods of one namespace may log in, by that namespace."""
    acl_steps: Sequence[AclStep] = ()
    used: Sequence[str] = ()
    """The names of the add-ons that keep data in Consul, or once did. Later updates find them in `used_add_ons`."""
    agent_config: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """Stanzas for all agents, also for those outside Kubernetes. No two add-ons may have the same stanza."""
    server_defaults: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """Stanzas for the servers, in which `serverConfig` may set other values."""
    server_environment: Mapping[str, str] = field(default_factory=dict[str, str])
    server_volumes: Mapping[str, VolumeArgsDict] = field(default_factory=dict[str, VolumeArgsDict])
    """Volumes that the servers read, by their paths."""
    clients_use_own_certificate: bool = False
    """Whether clients use the certificate of their API also for RPC, instead of one that the servers issue."""
    agent_annotations: Mapping[str, str] = field(default_factory=dict[str, str])
    agent_hooks: Mapping[str, Path] = field(default_factory=dict[str, Path])
    """Programs for the agents' containers, by `client-start.ADD_ON` or `server-stop.ADD_ON`. They restart no agent."""

    alerts: Sequence[Mapping[str, Any]] = ()
    """Prometheus' alerting rules."""
    record: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """What the next update finds in `Update.last.values`."""
    secrets: Sequence[Any] = ()
    """JSON values that come from a secret setting. Their strings are hidden like that setting."""


def combined(contributions: Iterable[Contribution]) -> Contribution:
    """Return the contributions as one: lists in their order, maps merged, and a boolean true if it is in any."""
    values: dict[str, Any] = {each.name: getattr(Contribution(), each.name) for each in fields(Contribution)}
    for contribution in contributions:
        for name, value in values.items():
            more = getattr(contribution, name)
            values[name] = (*cast("Any", value), *more) if isinstance(value, tuple) else value | more
    return Contribution(**values)


def workload_names(naming: Naming, settings: CoreSettings, added: Contribution) -> list[str]:
    """Return the names of the core's Jobs and CronJobs, and of the add-ons' workloads."""
    return [*naming.jobs(acl=settings.acl_enabled, logins=settings.has_logins), *added.workloads]
