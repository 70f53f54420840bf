"""Names and labels of a cluster's Kubernetes objects that several modules use. Pure."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass

from consul_cluster.basics.identity import AGENT, COMPONENT_LABEL, INSTANCE_LABEL, NAME_LABEL, PROJECT

# A Service's name must be an RFC 1035 label. A CronJob's name may have 52 characters, and the longest one is
# NAME-snapshot-test: https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/
_NAME = re.compile(r"[a-z]([-a-z0-9]{0,36}[a-z0-9])?")


def name_problem(name: str) -> str:
    """Return why a component cannot have this name, or an empty string."""
    if _NAME.fullmatch(name):
        return ""
    return (
        f"{json.dumps(name)} cannot be the name of a ConsulCluster; allowed: at most 38 lower-case letters, digits "
        "and -, beginning with a letter and not ending with -"
    )


@dataclass(frozen=True)
class Naming:
    """The names of one cluster's objects; `name` is the component's name, `consul` in the stack."""

    name: str
    namespace: str

    def of(self, role: str) -> str:
        """Return the name of the objects of a role that has no property here."""
        return f"{self.name}-{role}"

    @property
    def clients(self) -> str:
        """Return the name of the clients' StatefulSet or DaemonSet, and of their Service."""
        return f"{self.name}-client"

    @property
    def client_api(self) -> str:
        """Return the name of the Service that leads each caller to one client, for as long as that is ready."""
        return f"{self.clients}-api"

    @property
    def client_addresses(self) -> str:
        """Return the name of the ConfigMap with the clients' addresses, which a client reads when it starts."""
        return f"{self.clients}-addresses"

    @property
    def reserved_services(self) -> str:
        """Return a regular expression for the names that no pod may register: those of Consul and of its proxies."""
        return f"{AGENT}|{self.login}|.*-sidecar-proxy"

    @property
    def bootstrap(self) -> str:
        """Return the name of the ConfigMap that servers read only when the cluster bootstraps."""
        return f"{self.name}-bootstrap"

    @property
    def formed(self) -> str:
        """Return the name of the ConfigMap that exists from when the cluster was healthy once."""
        return f"{self.name}-formed"

    @property
    def lock(self) -> str:
        """Return the name of the ConfigMap that a destroy deletes before all other objects."""
        return f"{self.name}-lock"

    @property
    def lock_annotation(self) -> str:
        """Return the annotation that the namespace has while the cluster is locked."""
        return f"{PROJECT}/lock-{self.name}"

    @property
    def unlock(self) -> Sequence[str]:
        """Return the arguments of kubectl that open the lock until the next update."""
        return ["annotate", "namespace", self.namespace, f"{self.lock_annotation}-"]

    @property
    def addresses(self) -> str:
        """Return the name of the ConfigMap with the servers' addresses, which a server reads when it starts."""
        return f"{self.name}-addresses"

    @property
    def load_balanced_addresses(self) -> str:
        """Return the name of the ConfigMap with the addresses of the servers' load balancers."""
        return f"{self.addresses}-lb"

    @property
    def hooks(self) -> str:
        """Return the name of the ConfigMap with the programs that add-ons run in the agents' containers."""
        return f"{self.name}-hooks"

    @property
    def gossip(self) -> str:
        """Return the name of the Secret with the gossip keys, which an agent reads when its pod is new."""
        return f"{self.name}-gossip"

    @property
    def ui_service(self) -> str:
        """Return the name of the Service for the servers' HTTPS API and web UI."""
        return f"{self.name}-ui"

    @property
    def preflight(self) -> str:
        """Return the name of the pre-flight check's Job, ServiceAccount and ConfigMap."""
        return f"{self.name}-preflight"

    @property
    def health(self) -> str:
        """Return the name of the health check's Job and ServiceAccount."""
        return f"{self.name}-health"

    @property
    def acl(self) -> str:
        """Return the name of the ACL Job, its ServiceAccount, its Secret and its ConfigMap."""
        return f"{self.name}-acl"

    @property
    def login(self) -> str:
        """Return the name of the ServiceAccount that Consul uses to verify pods that log in."""
        return f"{self.name}-login"

    @property
    def logout(self) -> str:
        """Return the name of the CronJob that deletes the tokens of dead pods, and of its ServiceAccount."""
        return f"{self.name}-logout"

    @property
    def agent_acl(self) -> str:
        """Return the name of the Secret with the agents' tokens."""
        return f"{self.name}-agent-acl"

    @property
    def dns_service(self) -> str:
        """Return the name of the Service for the agents' DNS."""
        return f"{self.name}-dns"

    def host(self, service: str) -> str:
        """Return a Service's DNS name without the cluster domain, which pods add from their search list."""
        return f"{service}.{self.namespace}.svc"

    def server_pods(self, replicas: int) -> Sequence[str]:
        """Return the names of the servers' pods, which are also their Services' and their Consul node names."""
        return [f"{self.name}-{ordinal}" for ordinal in range(replicas)]

    def volume_resource(self, ordinal: int) -> str:
        """Return the name that a server's claim and its local volume have in the stack."""
        return f"data-{self.name}-{ordinal}"

    def client_pods(self, replicas: int) -> Sequence[str]:
        """Return the names of the pods of the clients' StatefulSet, which are also their Consul node names."""
        return [f"{self.clients}-{ordinal}" for ordinal in range(replicas)]

    def labels(self, component: str | None = None) -> dict[str, str]:
        """Return the labels of an object; `component` is the object's role (SERVER or CLIENT), if it has one.

        https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/
        """
        labels = {NAME_LABEL: AGENT, INSTANCE_LABEL: self.name}
        return labels | ({COMPONENT_LABEL: component} if component else {})

    def jobs(self, *, acl: bool, logins: bool) -> list[str]:
        """Return the names of the core's Jobs and CronJobs, for a cluster with or without ACLs and logins."""
        return [self.preflight, self.health, *([self.acl] if acl else []), *([self.logout] if logins else [])]

    def workload_labels(self, workload: str) -> dict[str, str]:
        """Return the labels of a workload's pods. NAME_LABEL differs, or the agents' DNS Service would select them."""
        return self.labels() | {NAME_LABEL: workload}
