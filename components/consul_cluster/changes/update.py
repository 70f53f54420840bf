"""This update of a cluster: what the stack's state says about it, decided once."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import pulumi

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.basics.naming import Naming
from consul_cluster.changes import mark
from consul_cluster.changes.attempts import SERVER_SETTINGS, needs_new_servers, server_settings
from consul_cluster.changes.record import ACCESSORS, FIXED, REVOKED_ACCESSORS, record
from consul_cluster.changes.refusals import refusals
from consul_cluster.changes.stack_state import STASH_TYPE, advertised, objects_in, outputs_of, qualified_type
from consul_cluster.changes.used_add_ons import UsedAddOns, used_add_ons
from consul_cluster.engine.stack import State, is_connected
from consul_cluster.settings import PROJECT, CoreSettings, quantity
from consul_cluster.settings.generations import TOKEN_SETTINGS, generations

ADOPTS = "CONSUL_CLUSTER_ADOPTS"
"""The environment variable that `consul-cluster adopt` sets: the cluster runs, although the state does not have it."""

# The type of the patches that fill Secrets with keys and certificates.
_SECRET_PATCH = "kubernetes:core/v1:SecretPatch"  # noqa: S105 - a type

# Versions that did not count attempts refused changes from the first update on, as if the cluster was healthy.
_BEFORE_ATTEMPTS = 0


@dataclass(frozen=True)
class Update:
    """An update of a cluster. The state has what earlier updates have declared, and what a health check confirmed."""

    healthy: bool = False
    """Whether the health check has ever succeeded."""
    prepares: bool = False
    """Whether running servers first create the tokens that agents get, or answer add-ons before an upgrade."""
    attempt: int = 1
    """The number of the attempt to create the cluster (changes.attempts)."""
    servers_so_far: int = 0
    """How many servers, declared or removed, have a claim after this update."""
    used_volumes: int = 0
    """How many had one before: the number of volumes that may have data."""
    storage_class: str = field(default="", compare=False)
    """The StorageClass of the last update, also if Kubernetes has assigned it."""
    storage_nodes: tuple[str, ...] = field(default=(), compare=False)
    """The nodes of the last update's volumes."""
    types: frozenset[str] = frozenset()
    """The types of the cluster's resources, such as `kubernetes:core/v1:Service`."""
    protects_data: bool = False
    """Whether Pulumi must not delete or replace the servers, their volumes and their namespace."""
    record: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """What the next update needs to know, except fingerprints and accessor IDs, which are outputs."""
    last_record: Mapping[str, Any] = field(default_factory=dict[str, Any], compare=False)
    """The record of the last update, whether it succeeded or not; empty before the first."""
    confirmed: Mapping[str, Any] = field(default_factory=dict[str, Any])
    """What the last successful health check confirmed of every agent (changes.mark); empty before the first."""
    generations: Mapping[str, list[int]] = field(default_factory=dict[str, list[int]])
    """The generations of keys that every agent has, by setting, the one in use first; at first, those declared."""
    accessors: frozenset[str] = frozenset()
    """The accessor IDs of all ACL tokens that earlier updates declared."""
    keeps_tokens: bool = False
    """Whether no other tokens may come into use: servers may be missing that would have to know them."""
    enlarged_class: str = ""
    """The StorageClass whose volumes become larger, if the program can ask Kubernetes whether they may."""
    addresses: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses that the last update told the agents to advertise, by the agent's name."""
    load_balanced: Mapping[str, str] = field(default_factory=dict[str, str])
    """The addresses of load balancers that servers may advertise, by the server's name."""
    used_add_ons: UsedAddOns = field(default=UsedAddOns(), compare=False)
    """The add-ons that earlier updates have turned on."""
    servers_uid: str = ""
    """The UID of the servers' StatefulSet, by which a call of kubectl recognizes the stack's Kubernetes cluster."""
    running_servers: int = 0
    """The number of replicas of that StatefulSet."""
    outdated_servers: bool = field(default=False, compare=False)
    """Whether that StatefulSet is of a version of this program without REVISION_ANNOTATION: its servers restart."""
    has_namespace: bool = False
    """Whether an earlier update has created the namespace."""
    filled_secrets: bool = False
    """Whether an earlier update has given the agents their certificates."""
    adopts: bool = False
    """Whether `consul-cluster adopt` takes over a running cluster."""

    @property
    def starts_over(self) -> bool:
        """Return whether this update may replace the servers and their volumes: no earlier attempt was ever healthy."""
        return self.attempt > 1 and not self.healthy

    @property
    def creates(self) -> bool:
        """Return whether the cluster does not exist yet, so that it can have only values for a new cluster."""
        return not self.healthy and not self.adopts

    @property
    def new_volumes(self) -> range:
        """Return the ordinals of the servers that still need a volume."""
        return range(0 if self.creates else self.used_volumes, 0 if self.adopts else self.servers_so_far)

    @property
    def removed_cas(self) -> int:
        """Return how many CAs the servers have stopped trusting before this update."""
        return int(self.confirmed.get("removedCas", 0))

    @property
    def interruptions(self) -> int:
        """Return how many updates began after one that had changed keys and did not finish."""
        return self.record["interruptions"]

    @property
    def environment(self) -> dict[str, str]:
        """Return environment variables with which Jobs run again, and clients restart, when the cluster starts over."""
        return {"ATTEMPT": str(self.attempt)} if self.attempt > 1 else {}

    def revoked(self, accessors: Iterable[str]) -> list[str]:
        """Return the accessor IDs of the tokens that were declared before, and are not among those declared now."""
        return sorted(self.accessors - {*accessors})


def read_update(name: str, settings: CoreSettings, state: State) -> Update:
    """Return what the cluster's part of the stack's state (changes.own_state) says about this update.

    Raises RunError if the namespace cannot change as the settings say.
    """
    return update_of(name, settings, state, adopts=ADOPTS in os.environ, connected=is_connected())


def update_of(
    name: str, settings: CoreSettings, state: State, *, adopts: bool = False, connected: bool = True
) -> Update:
    """Return this update of the cluster `name`. Pure; `connected` is whether the program can read from Kubernetes.

    Raises RunError if the namespace cannot change as the settings say.
    """
    namespace, naming = settings.namespace, Naming(name, settings.namespace)
    before, confirmed = _recorded(name, state)
    created = outputs_of(state, "kubernetes:core/v1:Namespace", name).values()
    has_namespace = namespace in {outputs.get("metadata", {}).get("name") for outputs in created}
    _check_owner(settings, before, has_namespace=has_namespace)

    # Numbers in the state are floats.
    healthy, attempt = bool(confirmed), int(before.get("attempt", _BEFORE_ATTEMPTS))
    # A version that did not count the servers protected the volumes of all nodes.
    used = int(before.get("serversSoFar", len(before.get("storageNodes", []))))
    kept = min(used, len(settings.storage_nodes)) if settings.storage_nodes else used
    servers = max(kept, settings.server_replicas)
    namespaces: list[str] = before.get("namespaces", [])
    if not healthy:
        namespaces = _with_namespace(namespaces, namespace)
        if not before or needs_new_servers(before, settings) or any(refusals(before, record(settings))):
            attempt, servers = attempt + 1, settings.server_replicas
    starts_over = attempt > 1 and not healthy
    unfinished = healthy and generations(mark.confirmed(before)) != generations(confirmed)
    stateful_set = next(objects_in(state, "kubernetes:apps/v1:StatefulSet", name, namespace), dict[str, Any]())
    return Update(
        healthy=healthy,
        prepares=healthy and _prepares(settings, confirmed),
        attempt=attempt,
        servers_so_far=servers,
        used_volumes=used,
        storage_class=before.get("storageClass") or (_assigned_class(naming, before, state) if healthy else ""),
        storage_nodes=tuple(before.get("storageNodes", ())),
        types=frozenset(qualified_type(urn).rpartition("$")[2] for urn in state),
        protects_data=settings.production and not starts_over,
        record={
            **record(settings),
            SERVER_SETTINGS: server_settings(settings),
            "attempt": attempt,
            "serversSoFar": servers,
            "namespaces": namespaces,
            "interruptions": int(before.get("interruptions", 0)) + unfinished,
            "outsideAgents": [*settings.outside_agents],
            # The policies accept servers without protection only while a cluster starts over.
            **({"startsOver": True} if starts_over else {}),
        },
        last_record=before,
        confirmed=confirmed,
        generations=generations(confirmed) if healthy else settings.generations,
        accessors=frozenset([*before.get(ACCESSORS, ()), *before.get(REVOKED_ACCESSORS, ())]),
        keeps_tokens=settings.allow_degraded and bool(confirmed.get("aclEnabled")),
        enlarged_class=settings.storage_class if connected and healthy and _grows(before, settings) else "",
        addresses={
            **advertised(state, naming.addresses, namespace),
            **advertised(state, naming.client_addresses, namespace),
        },
        # An update creates this ConfigMap before servers move to the load balancers, and deletes it after all have
        # moved back.
        load_balanced=advertised(state, naming.load_balanced_addresses, namespace),
        used_add_ons=used_add_ons(naming, before, state),
        servers_uid=stateful_set.get("metadata", {}).get("uid", ""),
        running_servers=int(stateful_set.get("spec", {}).get("replicas", 0)),
        outdated_servers=REVISION_ANNOTATION not in stateful_set.get("metadata", {}).get("annotations", ()),
        has_namespace=has_namespace,
        filled_secrets=any(objects_in(state, _SECRET_PATCH, name, namespace)),
        adopts=adopts,
    )


def _recorded(name: str, state: State) -> tuple[Mapping[str, Any], Mapping[str, Any]]:
    """Return the record of the last update, and what the last successful health check confirmed of every agent.

    The record is empty before the first update. The second value is empty if the cluster was never healthy.
    """
    records = {urn: outputs["input"] for urn, outputs in outputs_of(state, STASH_TYPE, name).items()}
    if not records:
        return {}, {}
    urn, before = records.popitem()
    marked = state.get(f"{urn}{mark.SUFFIX}")
    if marked is None and int(before.get("attempt", _BEFORE_ATTEMPTS)) != _BEFORE_ATTEMPTS:
        return before, {}
    # Early versions did not confirm whether ACLs are enabled.
    return before, {"aclEnabled": before.get("aclEnabled"), **mark.confirmed(marked and marked["input"])}


def _assigned_class(naming: Naming, before: Mapping[str, Any], state: State) -> str:
    """Return the StorageClass that Kubernetes has given to the first server's claim, if the stack named no volumes."""
    claims = objects_in(state, "kubernetes:core/v1:PersistentVolumeClaim", naming.volume_resource(0), naming.namespace)
    return "" if before.get("storageNodes") else next((each["spec"].get("storageClassName", "") for each in claims), "")


def _prepares(settings: CoreSettings, confirmed: Mapping[str, Any]) -> bool:
    """Return whether the servers of a healthy cluster prepare this update, which must not change them before."""
    if settings.allow_degraded or (settings.acl_enabled and not confirmed["aclEnabled"]):
        # The update brings servers back, or their ACLs. They can answer no Job before.
        return False
    before, declared = generations(confirmed), settings.generations
    other_tokens = settings.acl_enabled and any(before[key] != declared[key] for key in TOKEN_SETTINGS)
    # Early versions did not confirm the image.
    upgrades = confirmed.get("image", settings.image) != settings.image
    return other_tokens or (upgrades and settings.prepares_upgrades)


def _check_owner(settings: CoreSettings, before: Mapping[str, Any], *, has_namespace: bool) -> None:
    """Raise RunError if the stack would delete the namespace that it goes on to use, or take over that of others."""
    if settings.create_namespace:
        changes = before.get("namespace") == settings.namespace and not before.get("createNamespace", True)
    else:
        changes = has_namespace
    if changes:
        # Also if the cluster was never healthy: Pulumi deletes a namespace last, with the new objects in it.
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
