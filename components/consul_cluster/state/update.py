"""This update of a cluster: what the stack's state says about it, and which changes it must refuse. Pure."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import pulumi

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import State
from consul_cluster.settings import PROJECT, CoreSettings, quantity
from consul_cluster.settings.generations import TOKEN_SETTINGS
from consul_cluster.state.record import (
    CONFIGURED_KEYS,
    FIXED,
    SERVER_SETTINGS,
    Mark,
    Record,
    configured_keys,
    read_record,
    recorded_settings,
    server_settings,
)
from consul_cluster.state.stack_state import (
    SECRET_TYPE,
    advertised,
    objects_in,
    outputs_of,
    qualified_type,
    servers_in,
)
from consul_cluster.update.rules.changes import Running, refusals

ADOPTS = "CONSUL_CLUSTER_ADOPTS"
"""The environment variable that `consul-cluster adopt` sets: the cluster runs, although the state does not have it."""


@dataclass(frozen=True)
class Update:
    """An update of a cluster. The state has what earlier updates have declared, and what a health check confirmed."""

    last: Record = field(default_factory=Record, compare=False)
    prepares: bool = False
    """Whether running servers first create the tokens that agents get, or answer add-ons before an upgrade."""
    attempt: int = 1
    """The number of the attempt to create the cluster. One that was never healthy starts over with other settings."""
    servers_so_far: int = 0
    """How many servers, declared or removed, have a claim after this update."""
    storage_class: str = field(default="", compare=False)
    """The StorageClass of the last update, also if Kubernetes has assigned it."""
    types: frozenset[str] = frozenset()
    """The types of the cluster's resources, such as `kubernetes:core/v1:Service`."""
    protects_keys: bool = False
    """Whether Pulumi must not delete or replace the keys in use: in production, and with the option `protect`."""
    record: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """What the next update needs to know, except fingerprints and accessor IDs, which are outputs."""
    generations: Mapping[str, list[int]] = field(default_factory=dict[str, list[int]])
    """The generations of keys that every agent has, by setting, the one in use first; at first, those declared."""
    enlarged_class: str = ""
    """The StorageClass whose volumes become larger, if the program can ask Kubernetes whether they may."""
    addresses: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses that the last update told the agents to advertise, by the agent's name."""
    load_balanced: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses of load balancers that servers may advertise, by the server's name."""
    servers_uid: str = ""
    """The UID of the servers' StatefulSet, by which a call of kubectl recognizes the stack's Kubernetes cluster."""
    running_servers: int = 0
    """The number of servers in that StatefulSet."""
    outdated_servers: bool = field(default=False, compare=False)
    """Whether that StatefulSet is of a version of this program without REVISION_ANNOTATION: its servers restart."""
    lost_dns: bool = field(default=False, compare=False)
    """Whether a refresh has found the DNS Service of a healthy cluster deleted."""
    has_namespace: bool = False
    """Whether an earlier update has created the namespace."""
    filled_secrets: bool = False
    """Whether the state has a patch that gives agents their certificates."""
    secrets: frozenset[str] = frozenset()
    """The names of the Secrets for certificates that the state has."""
    adopts: bool = False
    """Whether `consul-cluster adopt` takes over a running cluster."""

    @property
    def healthy(self) -> bool:
        """Return whether the health check has ever succeeded."""
        return self.last.mark is not None

    @property
    def confirmed(self) -> Mark:
        """Return what the last successful health check confirmed of every agent."""
        return self.last.mark or Mark(self.generations)

    @property
    def starts_over(self) -> bool:
        """Return whether this update may replace the servers and their volumes: no earlier attempt was ever healthy."""
        return self.attempt > 1 and not self.healthy

    @property
    def protects_data(self) -> bool:
        """Return whether Pulumi must not delete or replace the servers, their volumes and their namespace."""
        return self.protects_keys and not self.starts_over

    @property
    def creates(self) -> bool:
        """Return whether the cluster does not exist yet, so that it can have only values for a new cluster."""
        return not self.healthy and not self.adopts

    @property
    def new_volumes(self) -> range:
        """Return the ordinals of the servers that still need a volume."""
        return range(0 if self.creates else self.last.servers_so_far, 0 if self.adopts else self.servers_so_far)

    @property
    def interruptions(self) -> int:
        """Return a number whose change runs the pre-flight check again."""
        return self.record["interruptions"]

    @property
    def environment(self) -> dict[str, str]:
        """Return environment variables with which Jobs run again, and clients restart, when the cluster starts over."""
        return {"ATTEMPT": str(self.attempt)} if self.attempt > 1 else {}


def update_of(
    name: str,
    settings: CoreSettings,
    state: State,
    *,
    adopts: bool = False,
    connected: bool = True,
    moved: bool = False,
    protected: bool = False,
) -> Update:
    """Return this update of the cluster `name`.

    `connected` is whether the program can read from Kubernetes, and `moved` whether agents get other addresses.
    `protected` is the component's option `protect`.
    Raises RunError if the namespace cannot change as the settings say.
    """
    namespace, naming = settings.namespace, Naming(name, settings.namespace)
    last, secrets = read_record(naming, state), (name, naming.clients)
    created = outputs_of(state, "kubernetes:core/v1:Namespace", name).values()
    has_namespace = namespace in {outputs.get("metadata", {}).get("name") for outputs in created}
    _check_owner(settings, last.values, has_namespace=has_namespace)

    healthy, attempt, namespaces = last.mark is not None, last.attempt, [*last.namespaces]
    kept = min(last.servers_so_far, len(settings.storage_nodes)) if settings.storage_nodes else last.servers_so_far
    servers, declared = max(kept, settings.server_replicas), recorded_settings(settings)
    if not healthy:
        namespaces = _with_namespace(namespaces, namespace)
        if not last.values or last.needs_new_servers(settings) or any(refusals(last.values, declared)):
            attempt, servers = attempt + 1, settings.server_replicas
    starts_over = attempt > 1 and not healthy
    stateful_set = next(objects_in(state, "kubernetes:apps/v1:StatefulSet", name, namespace), dict[str, Any]())
    return Update(
        last=last,
        prepares=last.mark is not None and _prepares(settings, last.mark),
        attempt=attempt,
        servers_so_far=servers,
        storage_class=last.values.get("storageClass") or (_assigned_class(naming, last, state) if healthy else ""),
        types=frozenset(qualified_type(urn).rpartition("$")[2] for urn in state),
        protects_keys=settings.production or protected,
        record={
            **declared,
            SERVER_SETTINGS: server_settings(settings),
            "attempt": attempt,
            "serversSoFar": servers,
            "namespaces": namespaces,
            "interruptions": last.interruptions + (last.changes_keys or moved),
            "outsideAgents": [*settings.outside_agents],
            CONFIGURED_KEYS: configured_keys(settings),
            # The policies accept servers without protection only while a cluster starts over.
            **({"startsOver": True} if starts_over else {}),
        },
        generations=last.mark.generations if last.mark else settings.generations,
        enlarged_class=settings.storage_class if connected and healthy and _grows(last.values, settings) else "",
        addresses={
            **advertised(state, naming.addresses, namespace),
            **advertised(state, naming.client_addresses, namespace),
        },
        # An update creates this ConfigMap before servers move to the load balancers, and deletes it after all have
        # moved back.
        load_balanced=advertised(state, naming.load_balanced_addresses, namespace),
        servers_uid=stateful_set.get("metadata", {}).get("uid", ""),
        running_servers=servers_in(stateful_set),
        outdated_servers=REVISION_ANNOTATION not in stateful_set.get("metadata", {}).get("annotations", ()),
        lost_dns=healthy and not outputs_of(state, "kubernetes:core/v1:Service", naming.dns_service),
        has_namespace=has_namespace,
        filled_secrets=any(any(objects_in(state, f"{SECRET_TYPE}Patch", each, namespace)) for each in secrets),
        secrets=frozenset(each for each in secrets if any(objects_in(state, SECRET_TYPE, each, namespace))),
        adopts=adopts,
    )


def refused_changes(settings: CoreSettings, update: Update, fingerprints: Mapping[str, str]) -> list[str]:
    """Return a message for each change that a cluster would not survive. Nothing is refused until it was healthy once.

    `fingerprints` are those of the keys that the settings contain, by their names in the record.
    """
    if not update.healthy:
        return []
    before, after = {**update.last.values}, {**update.record, **fingerprints}
    if update.storage_class:
        before["storageClass"] = update.storage_class
    running = Running(
        # Not that of the record, so that a failed upgrade can be rolled back.
        image=update.confirmed.image,
        load_balanced=update.load_balanced,
        # Servers may be missing that would have to know other tokens.
        fixed_tokens=settings.allow_degraded and update.confirmed.acl_enabled,
    )
    # The record may be of an update that failed. Then some agents have its keys, and others those that were confirmed.
    found = [*refusals({**before, **update.generations}, after, running), *refusals(before, after)]
    if update.running_servers:
        # The record may also have another number of servers than their StatefulSet.
        restarts = Running(restarts=update.outdated_servers or update.last.restarts_servers(settings))
        found += refusals({"serverReplicas": update.running_servers}, after, restarts)
    return [*dict.fromkeys(found)]


def _assigned_class(naming: Naming, last: Record, state: State) -> str:
    """Return the StorageClass that Kubernetes has given to the first server's claim, if the stack named no volumes."""
    claims = objects_in(state, "kubernetes:core/v1:PersistentVolumeClaim", naming.volume_resource(0), naming.namespace)
    assigned = next((each["spec"].get("storageClassName", "") for each in claims), "")
    return "" if last.values.get("storageNodes") else assigned


def _prepares(settings: CoreSettings, confirmed: Mark) -> bool:
    """Return whether the servers of a healthy cluster prepare this update, which must not change them before."""
    if settings.allow_degraded or (settings.acl_enabled and not confirmed.acl_enabled):
        # The update brings servers back, or their ACLs. They can answer no Job before.
        return False
    before, declared = confirmed.generations, settings.generations
    other_tokens = settings.acl_enabled and any(before[key] != declared[key] for key in TOKEN_SETTINGS)
    upgrades = confirmed.image not in ("", settings.image)
    return other_tokens or (upgrades and settings.prepares_upgrades)


def _check_owner(settings: CoreSettings, before: Mapping[str, Any], *, has_namespace: bool) -> None:
    """Raise RunError if the stack would give up the namespace that it goes on to use, or take over that of others."""
    if settings.create_namespace:
        changes = before.get("namespace") == settings.namespace and not before.get("createNamespace", True)
    else:
        changes = has_namespace
    if changes:
        # Also if the cluster was never healthy: Pulumi deletes a namespace that an earlier version has not retained.
        raise pulumi.RunError(f"{PROJECT}:createNamespace cannot change: {FIXED['createNamespace']}. Set it back")


def _with_namespace(before: list[str], namespace: str) -> list[str]:
    """Return the namespaces of all attempts, the present one last.

    Raises RunError if it is one of an earlier attempt, whose objects Pulumi may not have deleted yet.
    """
    if namespace in before[:-1]:
        raise pulumi.RunError(
            f"{PROJECT}:namespace cannot go back to {namespace}, where an earlier attempt left objects: the next "
            f"successful update removes them. Choose {before[-1]}, or another name"
        )
    return before if namespace in before else [*before, namespace]


def _grows(before: Mapping[str, Any], settings: CoreSettings) -> bool:
    """Return whether the volumes of a StorageClass become larger whose name is no secret: IDs of resources have it."""
    size = before.get("storageSize", settings.storage_size)
    return "storageClass" not in settings.secrets and quantity(settings.storage_size) > quantity(size)
