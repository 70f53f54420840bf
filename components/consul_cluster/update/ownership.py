"""Is this cluster ours? The answers, in the order in which an update asks.

1. `own_state`: which resources of the stack's state are those of this component?
2. `locate`: does the provider's Kubernetes have them, or another cluster of the same name?
3. `claim_namespace`: does another cluster of this program want the same namespace?
4. `refuse_takeover`: would the first update take over the namespace or the Secrets of others?
5. `checked_name` and `refuse_unknown`: the same for a preview, which learns it from its dry runs.
"""

import base64
import os
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import pulumi
from pulumi_kubernetes.core.v1 import Namespace, Secret
from pulumi_kubernetes.meta.v1.outputs import ObjectMeta

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.kubectl import KubectlError, Object
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.existence import NewProviderError, NoAnswerError, exists
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.mocks import is_mocked
from consul_cluster.engine.order import child_of, known_after
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.provider_config import kubectl_of, provider_config
from consul_cluster.engine.stack import State, this_run
from consul_cluster.resources.consul.agent_config import GOSSIP_KEY
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.namespace import OWNER, owner_of
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.placeholders import PLACEHOLDER
from consul_cluster.state.migrations import read_record
from consul_cluster.state.record import MARK_SUFFIX
from consul_cluster.state.stack_state import (
    CONFIG_MAP_TYPE,
    NAMESPACE_TYPE,
    SECRET_TYPE,
    STASH_TYPE,
    children,
    objects_in,
    outputs_of,
    qualified_type,
)
from consul_cluster.state.update import Update
from consul_cluster.update.finding import RefusedError
from consul_cluster.update.live.findings import by_name
from consul_cluster.update.plan import Found
from consul_cluster.update.rules.live_refusals import RECREATES, forgotten_alias, lost_state, used_namespace

_STACK = "pulumi:pulumi:Stack"

# For each namespace, whether each of its clusters creates it.
_claims = defaultdict[Hashable, dict[str, bool]](dict)

_Data = Mapping[str, str] | None


class OwnState(NamedTuple):
    """A cluster's part of the stack's state, and the options of its component."""

    state: State
    opts: pulumi.ResourceOptions


def own_state(naming: Naming, state: State, opts: pulumi.ResourceOptions) -> OwnState:
    """Return the resources of the cluster with these options: those at its URN, or those that it has moved from.

    A cluster that has moved needs an alias. Only the engine knows all aliases, so a hook refuses the move without one.
    """
    clusters = dict(clusters_named(naming.name, state))
    if not clusters:
        return OwnState({}, opts)
    parent = qualified_type(result_of(value_of(opts.parent.urn)) or "") if opts.parent else _STACK
    if own := clusters.get(COMPONENT_TYPE if parent == _STACK else f"{parent}${COMPONENT_TYPE}"):
        return OwnState(own, opts)
    moved = next((type_ for type_, other in clusters.items() if _may_be_the_same(naming, other, opts)), None)
    if moved is None:
        return OwnState({}, opts)

    async def refuse(_args: pulumi.ResourceHookArgs) -> None:
        raise RefusedError(forgotten_alias(naming, next(urn for urn in state if _is_component(urn, moved, naming))))

    hook = resource_hook(f"{naming.name}-alias", refuse, previews=True)
    return OwnState(clusters[moved], hooked(opts, pulumi.ResourceHookBinding(before_create=[hook])))


def clusters_named(name: str, state: State) -> Iterator[tuple[str, State]]:
    """Yield the qualified type and the resources of each cluster of this name that has a record. Pure."""
    for record in outputs_of(state, STASH_TYPE, name):
        type_ = qualified_type(record).rpartition("$")[0]
        yield type_, {urn: each for urn, each in state.items() if f"{qualified_type(urn)}$".startswith(f"{type_}$")}


def _is_component(urn: str, type_: str, naming: Naming) -> bool:
    return urn.endswith(f"::{type_}::{naming.name}")


def _may_be_the_same(naming: Naming, other: State, opts: pulumi.ResourceOptions) -> bool:
    """Return whether another cluster of the state has this namespace, and may be in the same Kubernetes cluster."""
    if read_record(naming, other).namespace != naming.namespace:
        return False
    # Pulumi generates the name of this ConfigMap, so no other Kubernetes cluster has it.
    for config in objects_in(other, CONFIG_MAP_TYPE, naming.name, naming.namespace):
        try:
            return result_of(exists(CONFIG_MAP_TYPE, f"{naming.namespace}/{config['metadata']['name']}", opts))
        except NoAnswerError as error:
            return not isinstance(error, NewProviderError)
    # The state has no ConfigMap. If the other cluster was healthy, a refresh has removed it; if not, it may be new.
    return bool(outputs_of(other, STASH_TYPE, f"{naming.name}{MARK_SUFFIX}"))


def locate(
    naming: Naming, state: State, update: Update, objects: Sequence[Object] | None, opts: pulumi.ResourceOptions
) -> Found | None:
    """Return what Kubernetes has; None if nobody can tell, or if the user asks to create the cluster again.

    `objects` are those of the cluster's name in its namespace, if kubectl has listed them. A refresh in the wrong
    context removes objects from the state, and records those of the other cluster. So the check compares only the names
    that Pulumi has generated, and the gossip key, whose fingerprint is in the record.
    """
    generated = [each["metadata"]["name"] for each in children(state, CONFIG_MAP_TYPE) if each.get("immutable")]
    if objects is None:
        has_generated = any(_exists(CONFIG_MAP_TYPE, naming, name, opts) for name in generated)
    else:
        has_generated = not by_name(objects, "ConfigMap").keys().isdisjoint(generated)
    found = Found.OWN if has_generated else _by_gossip_key(naming, update, opts)
    recreates = found is Found.NOTHING and not generated and os.environ.get(RECREATES) == "true"
    return None if recreates else found


def _by_gossip_key(naming: Naming, update: Update, opts: pulumi.ResourceOptions) -> Found | None:
    try:
        secrets = result_of(kubectl_of(opts)).objects(naming.namespace, "secrets", naming.name, "--ignore-not-found")
    except KubectlError:
        # The provider would copy the Secret into the state. Nothing shows that it is the stack's own.
        return {True: Found.OTHER, False: Found.NOTHING, None: None}[_exists(SECRET_TYPE, naming, naming.name, opts)]
    if not (key := gossip_fingerprint(secrets[0].get("data") if secrets else None)):
        return Found.NOTHING
    return Found.OWN if key in update.last.fingerprints.values() else Found.OTHER


def _exists(type_: str, naming: Naming, name: str, opts: pulumi.ResourceOptions) -> bool | None:
    try:
        return result_of(exists(type_, f"{naming.namespace}/{name}", opts))
    except NoAnswerError:
        return None


def claim_namespace(naming: Naming, opts: pulumi.ResourceOptions, *, creates: bool) -> None:
    """Raise RunError if another cluster of this program creates the same namespace too, or has the same name in it."""
    config = result_of(provider_config(opts))
    if config is None or is_mocked() or PLACEHOLDER.search(naming.namespace):
        return
    place = (this_run(), naming.namespace, *sorted(config.items()))
    for other, other_creates in _claims[place].items():
        if other == naming.name or (creates and other_creates):
            raise pulumi.RunError(
                f"The clusters {other} and {naming.name} would both own the namespace {naming.namespace}, or objects "
                "in it. Give each its own namespace; or, to share it, give them different names, and set "
                "createNamespace to false for one"
            )
    _claims[place][naming.name] = creates


def refuse_takeover(
    naming: Naming, settings: CoreSettings, update: Update, component: pulumi.Resource, opts: pulumi.ResourceOptions
) -> None:
    """Raise RunError if this update would take over the namespace of others, or the Secrets of a running cluster.

    Pulumi takes over every object that exists, and `pulumi destroy` then deletes it. A preview sees such objects in the
    answers to its dry runs; an update must ask first. `opts` are those of the component.
    """
    if pulumi.runtime.is_dry_run() or is_mocked() or update.adopts:
        return
    namespace, child = naming.namespace, child_of(component)
    try:
        if settings.create_namespace and not update.has_namespace:
            if not result_of(exists(NAMESPACE_TYPE, namespace, opts)):
                return
            metadata = result_of(value_of(Namespace.get(f"{naming.name}-existing", namespace, child).metadata))
            if metadata and (user := other_user(metadata, owner_of(naming), dry_run=False)):
                raise pulumi.RunError(used_namespace(namespace, user))
        for name in () if update.filled_secrets else (naming.name, naming.clients):
            if is_foreign(_data(namespace, name, component, opts), update):
                raise pulumi.RunError(lost_state(namespace, naming.name))
    except NoAnswerError as error:
        pulumi.warn(f"Cannot check whether others use the namespace {namespace}: {error}", component)


def _data(namespace: str, secret: str, component: pulumi.Resource, opts: pulumi.ResourceOptions) -> _Data:
    if not result_of(exists(SECRET_TYPE, f"{namespace}/{secret}", opts)):
        return None
    # The state keeps what is read, and `kubectl apply` copies the data into an annotation.
    hidden = pulumi.ResourceOptions.merge(
        child_of(component), pulumi.ResourceOptions(additional_secret_outputs=["metadata"])
    )
    return result_of(value_of(Secret.get(f"{secret}-existing", f"{namespace}/{secret}", hidden).data))


def is_foreign(data: _Data, update: Update) -> bool:
    """Return whether a Secret for certificates, which no update in the state has filled, is another cluster's. Pure.

    A refresh removes the patch of a deleted Secret from the state. The record of a healthy cluster still has the keys.
    """
    if not data or not update.healthy:
        return bool(data)
    return gossip_fingerprint(data) not in ("", *update.last.fingerprints.values())


def gossip_fingerprint(data: _Data) -> str:
    """Return the fingerprint of the gossip key in a Secret's data; an empty string if it has none. Pure."""
    key = base64.b64decode((data or {}).get(GOSSIP_KEY, "")).decode(errors="replace")
    return key and fingerprint(key)


def checked_name(namespace: Namespace, naming: Naming, update: Update) -> pulumi.Output[str]:
    """Return the name of the cluster's namespace. In a preview, it raises RunError if others have created it."""

    def name(metadata: ObjectMeta) -> str:
        if user := other_user(metadata, owner_of(naming), dry_run=True):
            raise pulumi.RunError(used_namespace(naming.namespace, user))
        return naming.namespace

    may_be_used = pulumi.runtime.is_dry_run() and not update.has_namespace and not update.adopts
    return namespace.metadata.apply(name) if may_be_used else namespace.metadata.name


def refuse_unknown(cluster: Cluster, secrets: Sequence[Secret]) -> Cluster:
    """Return the cluster. Until an update has filled the `secrets`, objects in its namespace then wait for a check.

    The check raises RunError if the Secrets have data already: agents use them. Pulumi would take over every object
    that exists. This check is for previews, and for updates in which `refuse_takeover` gets no answer.
    """
    if cluster.update.filled_secrets or cluster.update.adopts:
        if cluster.settings.create_namespace:
            return cluster
        # In a namespace of others, nothing may change before the hook of the Secrets has run.
        return replace(cluster, namespace=known_after(secrets, cluster.namespace))

    async def check() -> None:
        # Without a cluster, a preview does not know the data. Then `value_of` returns None; `apply` would not run.
        if any([is_foreign(await value_of(secret.data), cluster.update) for secret in secrets]):
            raise pulumi.RunError(lost_state(cluster.naming.namespace, cluster.naming.name))

    checked = pulumi.Output.all(cluster.namespace, check())
    return replace(cluster, namespace=checked.apply(lambda known: known[0]))


def other_user(metadata: ObjectMeta, owner: str, *, dry_run: bool) -> str:
    """Return who else uses the namespace that a new stack would create, as a predicate; empty if nobody does. Pure.

    With `dry_run`, `metadata` is the answer to a preview, which has added this stack's annotations.
    """
    if not metadata.resource_version:  # the namespace does not exist
        return ""
    owners = {value for key, value in (metadata.annotations or {}).items() if key.startswith(OWNER)} - {owner}
    if owners:
        return f"belongs to {' and '.join(sorted(owners))}"
    entries = metadata.managed_fields or []
    others = [entry.manager for entry in entries if OWNER not in str(entry.fields_v1)]
    if len(entries) - len(others) > dry_run:
        # This stack has set the annotation, before it was interrupted or destroyed.
        return ""
    creators = " and ".join(sorted({*filter(None, others)})) or "somebody else"
    return f"was created by {creators}, not by this stack"
