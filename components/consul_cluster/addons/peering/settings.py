"""The settings of cluster peering: the peers, what they get, and what happens if a service or a peer is gone. Pure."""

from collections.abc import Iterator
from typing import Annotated, Self

from pydantic import Field, model_validator

from consul_cluster.addons.config_entries.names import EXPORTS, RESOLVER, value_in
from consul_cluster.addons.config_entries.settings import EntrySettings, ServiceOrAll
from consul_cluster.addons.mesh.settings import MeshSettings
from consul_cluster.addons.monitoring.settings import MonitoringSettings
from consul_cluster.basics.consul_versions import LAST_1_22
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.image_references import tag_version
from consul_cluster.settings.network_settings import AddressRanges
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.validation_errors import as_path
from consul_cluster.settings.value_types import Label, OptionalLabel, SettingsModel, distinct, only

# They are one environment variable of a Job, and each has an alert.
_MOST_PEERS = 100

# The watch looks every 5 s.
_LEAST_SILENCE_SECONDS = 10

# Consul 2.1.1 refuses changes to what a peer has exported, and the tag 2.1 may be that version:
# https://github.com/hashicorp/consul/pull/24185
_PROTECTS_IMPORTS = (2, 1)

_NOT_FROM_PEERS = only(
    lambda name: name != AGENT and not name.endswith("-sidecar-proxy"),
    f"a service other than {AGENT} and NAME-sidecar-proxy: Consul gives no peer its servers or its proxies",
)


class Peer(SettingsModel):
    """Another Consul cluster: where it is, and the services that it gets from this one."""

    namespace: OptionalLabel = ""
    addresses: AddressRanges = ()
    exports: Annotated[tuple[Annotated[ServiceOrAll, _NOT_FROM_PEERS], ...], distinct()] = ()

    @model_validator(mode="after")
    def _is_in_one_place(self) -> Self:
        if bool(self.namespace) == bool(self.addresses):
            found = "both namespace and addresses" if self.namespace else "neither namespace nor addresses"
            remedy = "write namespace for a peer in this Kubernetes, or addresses for a peer in another one"
            raise Refusal(f"it has {found}: {remedy}", value=NOT_SHOWN)
        return self


PeersByName = dict[Label, Peer]
Failover = dict[Annotated[Label, _NOT_FROM_PEERS], Annotated[tuple[Label, ...], distinct()]]


class PeerSettings(MonitoringSettings, EntrySettings, MeshSettings):
    """The settings of cluster peering. None is a secret: the commands read them from the state."""

    peers: Annotated[
        PeersByName,
        Setting(
            purpose="The other Consul clusters with which this one shares services, by their names in DNS. "
            "`consul-cluster peer` then connects the two",
            allowed="a map from names (lower-case letters, digits and -, at most 63) to {namespace, addresses, "
            "exports}: either the peer's namespace in this Kubernetes, or a list of CIDRs for a peer in another one; "
            f'exports lists services, or "*". At most {_MOST_PEERS}; empty if aclEnabled is false',
            change=Change("in place, restarts no agent; removing an entry ends its peering"),
            secret=False,
        ),
    ] = {}
    failover: Annotated[
        Failover,
        Setting(
            purpose="The peers that answer for a service if it has no healthy instance here: for `NAME.query.consul`, "
            "and in the mesh",
            allowed="a map from a service to a list of names in peers, such as {web: [west]}",
            change=Change("in place, restarts no pod"),
            secret=False,
        ),
    ] = {}
    peer_silence_seconds: Annotated[
        int,
        Field(ge=0, le=86400),
        only(lambda seconds: not 0 < seconds < _LEAST_SILENCE_SECONDS),
        Setting(
            purpose="After how many seconds without a connection to a peer its instances count as unhealthy here. "
            "With 0, they keep their last status",
            allowed=f"0, or {_LEAST_SILENCE_SECONDS} to 86400 if the tag of image has a version before 2.1",
            change=Change("in place, restarts no agent"),
            secret=False,
        ),
    ] = 0

    @property
    def exports(self) -> dict[str, list[str]]:
        """Return the peers that get each exported service. Both are sorted."""
        services = sorted({service for peer in self.peers.values() for service in peer.exports})
        return {each: sorted(name for name, peer in self.peers.items() if each in peer.exports) for each in services}

    @property
    def watches_peers(self) -> bool:
        """Return whether a pod looks for silent peers: for the alert, or to withdraw their instances."""
        return bool(self.peers) and (self.peer_silence_seconds > 0 or self.monitoring != "none")

    def switches_off(self, stanza: str) -> bool:
        """Return whether `server_config` disables a feature of Consul, such as `peering`."""
        return str(value_in(value_in(self.server_config, stanza), "enabled")).lower() in ("false", "0")

    def _unknown_peer(self, name: str) -> str:
        """Return why a name that `peers` lacks cannot be used."""
        others = f", write one of {', '.join(self.peers)}" if self.peers else ""
        return f"peers has no {name}: add it there{others}, or remove it here"

    def _conflicts(self) -> Iterator[Conflict]:
        if len(self.peers) > _MOST_PEERS:
            yield Conflict(["peers"], f"it has {len(self.peers)} entries; at most {_MOST_PEERS}", value=NOT_SHOWN)
        for service, names in self.failover.items():
            for index, name in enumerate(names):
                if name not in self.peers:
                    yield Conflict(["failover"], self._unknown_peer(name), f"{as_path(service)}[{index}]", name)
        yield from self._peer_conflicts()
        yield from self._peer_entry_conflicts()

    def _peer_conflicts(self) -> Iterator[Conflict]:
        if self.peers and not self.acl_enabled:
            reason = "without ACLs, a peer could read and change everything here: set aclEnabled to true"
            yield Conflict(["peers"], reason, value=NOT_SHOWN)
        if self.peers and self.peer_silence_seconds and not () < tag_version(self.image) < _PROTECTS_IMPORTS:
            reason = (
                "Consul 2.1.1 refuses changes to the instances of a peer, so the tag of image must have a version "
                f"before 2.1. Remove peerSilenceSeconds; or, if the cluster still runs 1.22, set image to {LAST_1_22}"
            )
            yield Conflict(["peer_silence_seconds"], reason)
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
