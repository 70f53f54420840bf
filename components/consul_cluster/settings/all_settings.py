"""All settings of a stack, in one model, and the rules between settings of several topics. Pure.

Each topic is a class in a file of its own, and each setting is one field of it: its type, its default, and a `Setting`
that documents it. Error messages, Pulumi.yaml, docs/reference/settings.md, the plugin's schema and the refusals are
derived from these fields (`make docs` writes the files).
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Self

from pydantic import model_validator

from consul_cluster.addons.gateways.names import MESH_GATEWAY, TERMINATING_GATEWAY
from consul_cluster.addons.mesh.envoy_versions import is_too_old, oldest_envoy
from consul_cluster.consul_versions import MAINTAINED, dotted
from consul_cluster.identity import DAEMON_SET
from consul_cluster.image_references import tag_version
from consul_cluster.settings.access_settings import AccessSettings
from consul_cluster.settings.catalog_settings import CatalogSettings
from consul_cluster.settings.client_settings import ClientSettings
from consul_cluster.settings.cluster_settings import ClusterSettings, hides_other_names
from consul_cluster.settings.consul_settings import ConsulSettings
from consul_cluster.settings.gateway_settings import GatewaySettings
from consul_cluster.settings.ingress_settings import IngressSettings
from consul_cluster.settings.key_settings import KeySettings
from consul_cluster.settings.kubernetes_syntax import is_service_name
from consul_cluster.settings.mesh_rule_settings import EXPORTS, RESOLVER, MeshRuleSettings, value_in
from consul_cluster.settings.mesh_settings import MeshSettings
from consul_cluster.settings.monitoring_settings import MonitoringSettings
from consul_cluster.settings.network_settings import NetworkSettings, first_misfit
from consul_cluster.settings.parsing import ParsedSettings
from consul_cluster.settings.peer_settings import PeerSettings
from consul_cluster.settings.pod_settings import PodSettings
from consul_cluster.settings.problems import NOT_SHOWN, Problem, SettingsError
from consul_cluster.settings.scheduling_settings import SchedulingSettings
from consul_cluster.settings.server_settings import ServerSettings
from consul_cluster.settings.snapshot_settings import SnapshotSettings
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.validation_errors import as_path
from consul_cluster.settings.value_types import MOST_ENTRIES

# Few nodes have so many cores, so such a request probably lacks its unit.
_DOUBTFUL_CORES = 100

# The first version of Consul in which a login can get a policy: https://github.com/hashicorp/consul/pull/19499
_BINDS_POLICIES = (1, 18)


# Pydantic puts the fields of the last class first, so the topics are in reverse order.
class Settings(
    ParsedSettings,
    ConsulSettings,
    PodSettings,
    SchedulingSettings,
    MonitoringSettings,
    IngressSettings,
    PeerSettings,
    NetworkSettings,
    GatewaySettings,
    MeshRuleSettings,
    MeshSettings,
    CatalogSettings,
    AccessSettings,
    SnapshotSettings,
    KeySettings,
    ClientSettings,
    ServerSettings,
    ClusterSettings,
):
    """A stack's settings."""

    @property
    def stable_clients(self) -> bool:
        """Return whether clients keep their address and stay members when they restart, by a Service for each.

        The pods of a DaemonSet have no names that stay, and agents outside Kubernetes cannot reach a ClusterIP.
        """
        return self.client_kind != DAEMON_SET and not self.server_addresses

    @property
    def has_mesh_gateway(self) -> bool:
        """Return whether the meshes of peers can call services here."""
        return bool(self.mesh_namespaces and self.exports)

    @property
    def gateways(self) -> list[str]:
        """Return the names of all gateways."""
        single = {MESH_GATEWAY: self.has_mesh_gateway, TERMINATING_GATEWAY: self.terminating_gateway}
        return [*(name for name, wanted in single.items() if wanted), *self.api_gateways]

    @property
    def watches_peers(self) -> bool:
        """Return whether a pod looks for silent peers: for the alert, or to withdraw their instances."""
        return bool(self.peers) and (self.peer_silence_seconds > 0 or self.monitoring != "none")

    @property
    def envoy_namespaces(self) -> list[str]:
        """Return the namespaces in which Envoys run."""
        return [*self.mesh_namespaces, *([self.namespace] if self.gateways else [])]

    @property
    def closes_connect_api(self) -> bool:
        """Return whether agents close the API for Connect-native programs."""
        return self.would_expose_keys if self.connect_native_api == "auto" else self.connect_native_api == "closed"

    @property
    def would_expose_keys(self) -> bool:
        """Return whether that API would give the keys of a mesh to anybody. An unknown version counts as old."""
        return bool(self.mesh_namespaces or self.chart_namespace) and tag_version(self.image) < MAINTAINED

    def switches_off(self, stanza: str) -> bool:
        """Return whether `server_config` disables a feature of Consul, such as `peering`."""
        return str(value_in(value_in(self.server_config, stanza), "enabled")).lower() in ("false", "0")

    def _conflicts(self) -> Iterator[Conflict]:
        for topic in _TOPICS:
            yield from topic._conflicts(self)
        if self.ingress_enabled and self.production:
            yield Conflict(["ingress_enabled"])
        elif self.ingress_enabled and not self.ingress_host:
            yield Conflict(["ingress_host"], "the Ingress needs a host name")
        elif self.ingress_enabled and self._names_agents(self.ingress_host):
            yield Conflict(["ingress_host"])
        elif self.ingress_enabled and self.issuer and not self.ingress_tls_secret:
            reason = "the Ingress needs a certificate: an issuer in caIssuers signs only for agents"
            yield Conflict(["ingress_tls_secret"], reason)
        if self.register_pods and self.client_kind != DAEMON_SET and not self.client_replicas:
            yield Conflict(["register_pods", "client_replicas"], "pods register with a client: raise clientReplicas")
        # A running cluster may have such a domain.
        if self.cluster_dns.startswith("coredns") and hides_other_names(self.domain, self.cluster_domain):
            reason = f"Consul would hide the names of others in its domain {self.domain}: use manual"
            yield Conflict(["cluster_dns"], reason)
        addresses, outside = self.server_addresses, self.outside_agents
        if 0 < len(addresses) < self.server_replicas:
            reason = f"serverAddresses has {len(addresses)} addresses for serverReplicas = {self.server_replicas}"
            yield Conflict(["server_addresses", "server_replicas"], f"{reason}: add an address for each server")
        elif outside and not addresses:
            yield Conflict(["outside_agents"], "they need serverAddresses to reach the servers")
        elif (index := first_misfit([*addresses, *outside.values()])) is not None:
            reason = "each machine has an address of its own, no loopback address; all are IPv4, or all IPv6"
            if index < len(addresses):
                yield Conflict(["server_addresses"], reason, f"[{index}]", addresses[index])
            else:
                agent, address = [*outside.items()][index - len(addresses)]
                yield Conflict(["outside_agents"], reason, f".{agent}", address)
        yield from self._token_conflicts()
        yield from self._catalog_conflicts()
        yield from islice(self._mesh_conflicts(), 1)
        yield from self._peer_conflicts()
        yield from self._peer_entry_conflicts()

    def _catalog_conflicts(self) -> Iterator[Conflict]:
        if self.register_services and not self.client_namespaces:
            yield Conflict(["register_services"], "add the namespaces of the Services to clientNamespaces")
        if self.syncs and not self.acl_enabled:
            reason = "the Job that removes these instances needs ACLs: set aclEnabled to true"
            yield Conflict(["register_services", "external_services"], reason, value=NOT_SHOWN)

    def _peer_conflicts(self) -> Iterator[Conflict]:
        if self.peers and not self.acl_enabled:
            reason = "without ACLs, a peer could read and change everything here: set aclEnabled to true"
            yield Conflict(["peers"], reason, value=NOT_SHOWN)
        for stanza in ("connect", "peering") if self.peers else ():
            if self.switches_off(stanza):
                reason = f"serverConfig switches {stanza} off, which peers need: remove {stanza}.enabled there"
                yield Conflict(["peers"], reason, value=NOT_SHOWN)
        owners = {self.namespace: "this cluster"}
        for name, peer in self.peers.items():
            if peer.namespace and (owner := owners.setdefault(peer.namespace, name)) != name:
                reason = f"it is the namespace of {owner}: write that of the peer, or addresses for another Kubernetes"
                yield Conflict(["peers"], reason, f"{as_path(name)}.namespace", peer.namespace)
        for service, callers in self.intentions.items():
            for index, caller in enumerate(callers):
                if (name := caller.rpartition("/")[0]) and name not in self.peers:
                    reason = self._unknown_peer(name)
                    if name in self.client_namespaces:
                        reason = f"{name} is a namespace, and a caller has none: write {caller.rpartition('/')[2]}"
                    yield Conflict(["intentions"], reason, f"{as_path(service)}[{index}]", caller)

    def _peer_entry_conflicts(self) -> Iterator[Conflict]:
        for index, entry in enumerate(self.config_entries):
            if entry["Kind"] == EXPORTS and self.exports:
                reason = "peers also has exports, and Consul has one entry for both: move its services to peers"
                yield Conflict(["config_entries"], reason, f"[{index}]", NOT_SHOWN)
            redirected = value_in(entry, "Failover") or value_in(entry, "Redirect")
            if entry["Kind"] == RESOLVER and redirected and self.mesh_namespaces and self.failover.get(entry["Name"]):
                reason = f"it has Failover or Redirect, and failover also has {entry['Name']}: remove one of the two"
                yield Conflict(["config_entries"], reason, f"[{index}]", NOT_SHOWN)

    def _mesh_conflicts(self) -> Iterator[Conflict]:
        if self.team_rules and not self.mesh_namespaces:
            yield Conflict(["team_rules"], "add the teams' namespaces to meshNamespaces")
        for index, namespace in enumerate(self.mesh_namespaces):
            if not self.acl_enabled:
                yield Conflict(
                    ["mesh_namespaces"], "without ACLs, any pod could be any service: set aclEnabled to true"
                )
            if namespace not in self.client_namespaces:
                yield Conflict(["mesh_namespaces"], f"add {namespace} to clientNamespaces", f"[{index}]", namespace)
            if not self.register_pods and not any(login.startswith(f"{namespace}/") for login in self.service_logins):
                reason = "its pods cannot log in: set registerPods to true, or add them to serviceLogins"
                yield Conflict(["mesh_namespaces"], reason, f"[{index}]", namespace)

    def _token_conflicts(self) -> Iterator[Conflict]:
        for name in ("intentions", "config_entries", "mesh_access_logs"):
            if getattr(self, name) and not self.acl_enabled:
                reason = "aclEnabled is false, and the mesh's rules need ACLs: remove one of the settings"
                yield Conflict([name], reason, value=NOT_SHOWN)
        if (tokens := len(self.service_tokens) + len(self.access_tokens) + len(self.outside_agents)) > MOST_ENTRIES:
            reason = f"serviceTokens, accessTokens and outsideAgents have {tokens} entries together"
            yield Conflict(["service_tokens", "access_tokens"], f"{reason}; at most {MOST_ENTRIES}")
        if self.access_logins and () < tag_version(self.image) < _BINDS_POLICIES:
            reason = "logins need Consul 1.18 or later: upgrade image first, or remove them"
            yield Conflict(["access_tokens"], reason, value=NOT_SHOWN)

    def _unfit_for_new_cluster(self) -> Iterator[Conflict]:
        for topic in _TOPICS:
            yield from topic._unfit_for_new_cluster(self)
        others = {
            "client_namespaces": self.client_namespaces,
            "monitoring_namespace": [self.monitoring_namespace],
            "ingress_namespace": [self.ingress_namespace],
        }
        users = [name for name, namespaces in others.items() if self.namespace in namespaces]
        if self.create_namespace and users:
            reason = f"{self.namespace} is the namespace of the cluster and of others"
            yield Conflict(["namespace", *users], reason)

    @model_validator(mode="after")
    def _refuse_conflicts(self) -> Self:
        self._refuse(self._conflicts())
        return self

    def doubtful(self) -> Iterator[Problem]:
        """Yield the values that may not be what somebody meant. A running cluster may keep them."""
        yield from super().doubtful()
        if self.mesh_namespaces and is_too_old(self.envoy_image, self.image):
            reason = f"with this image of Consul, the mesh needs Envoy {dotted(oldest_envoy(self.image))} or later"
            yield self.problem("envoy_image", self.envoy_image)._replace(allowed="", reason=reason)
        for name, path, resources in (
            ("server_resources", "", self.server_resources),
            ("client_resources", "", self.client_resources),
            *(("sidecars", f"[{index}].resources", each.resources) for index, each in enumerate(self.sidecars)),
        ):
            if (cpu := resources.requests.cpu) and cpu.isdecimal() and float(cpu) >= _DOUBTFUL_CORES:
                reason = 'a number without a unit means whole cores: write thousandths, such as "500m" for half a core'
                yield self.problem(name, cpu, path=f"{path}.requests.cpu")._replace(allowed="", reason=reason)

    def check_new_cluster(self) -> None:
        """Raise SettingsError if there is a value that only a running cluster may keep."""
        self._refuse(self._unfit_for_new_cluster(), self.doubtful())

    def _refuse(self, conflicts: Iterable[Conflict], others: Iterable[Problem] = ()) -> None:
        """Raise SettingsError if there is any conflict or other problem."""
        if problems := [*map(self._explained, conflicts), *others]:
            raise SettingsError(problems)

    def _explained(self, conflict: Conflict) -> Problem:
        """Return the problem for a conflict. The culprit is a setting that differs from its default."""
        changed = (name for name in conflict.fields if getattr(self, name) != type(self).model_fields[name].default)
        name = next(changed, conflict.fields[0])
        value = conflict.value or getattr(self, name)
        problem = self.problem(name, None if value in ("", (), {}) else value, conflict.reason, conflict.path)
        return problem._replace(allowed="") if problem.reason else problem

    def _names_agents(self, host: str) -> bool:
        """Return whether agents verify each other by a host name: the Ingress' certificate has the same CA."""
        return (
            is_service_name(host)
            or f".{host}".endswith(f".svc.{self.cluster_domain}")
            or host == f"server.{self.datacenter}.{self.domain}"
        )


# In the order of the fields.
_TOPICS = [base for base in reversed(Settings.__bases__) if issubclass(base, Topic)]
