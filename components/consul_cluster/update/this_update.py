"""Compute an update from the settings and the stack's state. Pure."""

from typing import Any

from consul_cluster.basics.naming import Naming
from consul_cluster.engine.stack import State
from consul_cluster.settings import CoreSettings, quantity
from consul_cluster.settings.generations import TOKEN_SETTINGS
from consul_cluster.state.migrations import is_outdated, needs_new_servers, read_record
from consul_cluster.state.record import (
    Mark,
    Record,
    recorded_settings,
)
from consul_cluster.state.stack_state import (
    NAMESPACE_TYPE,
    SECRET_TYPE,
    advertised,
    objects_in,
    outputs_of,
    qualified_type,
    servers_in,
)
from consul_cluster.state.update import Update
from consul_cluster.update.rules.changes import refusals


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
    """
    namespace, naming = settings.namespace, Naming(name, settings.namespace)
    last, secrets = read_record(naming, state), (name, naming.clients)
    created = outputs_of(state, NAMESPACE_TYPE, name).values()
    healthy, attempt = last.mark is not None, last.attempt
    kept = min(last.servers_so_far, len(settings.storage_nodes)) if settings.storage_nodes else last.servers_so_far
    servers = max(kept, settings.server_replicas)
    if not healthy and _starts_again(last, settings):
        attempt, servers = attempt + 1, settings.server_replicas
    interruptions = last.interruptions + (last.changes_keys or moved)
    stateful_set = next(objects_in(state, "kubernetes:apps/v1:StatefulSet", name, namespace), dict[str, Any]())
    return Update(
        last=last,
        prepares=last.mark is not None and _prepares(settings, last.mark),
        attempt=attempt,
        servers_so_far=servers,
        storage_class=last.storage_class or (_assigned_class(naming, last, state) if healthy else ""),
        types=frozenset(qualified_type(urn).rpartition("$")[2] for urn in state),
        protects_keys=settings.production or protected,
        record=last.following(settings, attempt, servers, interruptions),
        interruptions=interruptions,
        generations=last.mark.generations if last.mark else settings.generations,
        enlarged_class=settings.storage_class if connected and healthy and _grows(last, settings) else "",
        addresses={
            **advertised(state, naming.addresses, namespace),
            **advertised(state, naming.client_addresses, namespace),
        },
        # An update creates this ConfigMap before servers move to the load balancers, and deletes it after all have
        # moved back.
        load_balanced=advertised(state, naming.load_balanced_addresses, namespace),
        servers_uid=stateful_set.get("metadata", {}).get("uid", ""),
        running_servers=servers_in(stateful_set),
        outdated_servers=is_outdated(stateful_set),
        lost_dns=healthy and not outputs_of(state, "kubernetes:core/v1:Service", naming.dns_service),
        has_namespace=namespace in {outputs.get("metadata", {}).get("name") for outputs in created},
        filled_secrets=any(any(objects_in(state, f"{SECRET_TYPE}Patch", each, namespace)) for each in secrets),
        secrets=frozenset(each for each in secrets if any(objects_in(state, SECRET_TYPE, each, namespace))),
        adopts=adopts,
    )


def _assigned_class(naming: Naming, last: Record, state: State) -> str:
    """Return the StorageClass that Kubernetes has given to the first server's claim, if the stack named no volumes."""
    claims = objects_in(state, "kubernetes:core/v1:PersistentVolumeClaim", naming.volume_resource(0), naming.namespace)
    assigned = next((each["spec"].get("storageClassName", "") for each in claims), "")
    return "" if last.storage_nodes else assigned


def _prepares(settings: CoreSettings, confirmed: Mark) -> bool:
    """Return whether the servers of a healthy cluster prepare this update, which must not change them before."""
    if settings.allow_degraded or (settings.acl_enabled and not confirmed.acl_enabled):
        # The update brings servers back, or their ACLs. They can answer no Job before.
        return False
    before, declared = confirmed.generations, settings.generations
    other_tokens = settings.acl_enabled and any(before[key] != declared[key] for key in TOKEN_SETTINGS)
    upgrades = confirmed.image not in ("", settings.image)
    return other_tokens or (upgrades and settings.prepares_upgrades)


def _starts_again(last: Record, settings: CoreSettings) -> bool:
    """Return whether a cluster that was never healthy needs a new attempt."""
    if not last.values:
        return True
    return needs_new_servers(last, settings) or any(refusals(last.values, recorded_settings(settings)))


def _grows(last: Record, settings: CoreSettings) -> bool:
    """Return whether the volumes of a StorageClass become larger whose name is no secret: IDs of resources have it."""
    size = last.storage_size or settings.storage_size
    return "storageClass" not in settings.secrets and quantity(settings.storage_size) > quantity(size)
