"""The namespace of a cluster, and how a stack recognises that it belongs to others."""

import base64
import hashlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import pulumi
from pulumi_kubernetes.core.v1 import Namespace, Secret
from pulumi_kubernetes.meta.v1.outputs import ObjectMeta

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.existence import NoAnswerError, exists
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.mocks import is_mocked
from consul_cluster.engine.order import child_of, known_after
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.stack import stack_name
from consul_cluster.resources.consul.agent_config import GOSSIP_KEY
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.protection import protected, retained
from consul_cluster.settings import CoreSettings
from consul_cluster.state.stack_state import SECRET_TYPE
from consul_cluster.state.update import Update
from consul_cluster.update.hooks.guard import RefusedError
from consul_cluster.update.rules.live_refusals import REPLACED_PROVIDER, lost_state, missing_namespace, used_namespace

# https://kubernetes.io/docs/concepts/security/pod-security-admission/
_POD_SECURITY = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "audit", "warn")}

_OWNER = f"{PROJECT}/owner"

_NAMESPACE = "kubernetes:core/v1:Namespace"

_Data = Mapping[str, str] | None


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
            if not result_of(exists(_NAMESPACE, namespace, opts)):
                return
            metadata = result_of(value_of(Namespace.get(f"{naming.name}-existing", namespace, child).metadata))
            if metadata and (user := other_user(metadata, _owner(naming), dry_run=False)):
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
    return gossip_fingerprint(data) not in ("", *update.last.values.values())


def gossip_fingerprint(data: _Data) -> str:
    """Return the fingerprint of the gossip key in a Secret's data; an empty string if it has none. Pure."""
    key = base64.b64decode((data or {}).get(GOSSIP_KEY, "")).decode(errors="replace")
    return key and fingerprint(key)


def not_replaced(cluster: Cluster, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options of the Secrets for certificates, the first objects in a namespace of others.

    If Pulumi creates a Secret that the state and Kubernetes both have, it is replacing the provider.
    """
    if cluster.settings.create_namespace or not cluster.update.healthy:
        return opts

    async def refuse(args: pulumi.ResourceHookArgs) -> None:
        with suppress(NoAnswerError):
            if args.name in cluster.update.secrets and await exists(
                SECRET_TYPE, f"{cluster.naming.namespace}/{args.name}", opts
            ):
                raise RefusedError(REPLACED_PROVIDER)

    hook = resource_hook(f"{cluster.naming.name}-namespace", refuse, previews=True)
    return hooked(opts, pulumi.ResourceHookBinding(before_create=[hook]))


def create_namespace(naming: Naming, settings: CoreSettings, update: Update, opts: pulumi.ResourceOptions) -> Cluster:
    """Create the namespace, unless the settings say that it exists. Return the cluster in it.

    `pulumi destroy` keeps it, because it may have objects of the user, and in production the volumes' claims.

    A preview raises RunError if others have created the namespace. An update has called `refuse_takeover`.
    """
    if not settings.create_namespace:
        return Cluster(naming, settings, update, pulumi.Output.from_input(settings.namespace))

    async def refuse(_args: pulumi.ResourceHookArgs) -> None:
        missing = missing_namespace(settings.namespace)
        try:
            found = await exists(_NAMESPACE, settings.namespace, opts)
        except NoAnswerError:
            raise RefusedError(f"{missing}\nIf the namespace exists: {REPLACED_PROVIDER}") from None
        raise RefusedError(REPLACED_PROVIDER if found else missing)

    if update.healthy and update.has_namespace:
        hook = resource_hook(f"{naming.name}-namespace", refuse, previews=True)
        opts = hooked(opts, pulumi.ResourceHookBinding(before_create=[hook]))
    namespace = Namespace(
        naming.name,
        metadata={
            "name": settings.namespace,
            "labels": naming.labels() | _POD_SECURITY,
            "annotations": owner_annotations(_owner(naming)),
        },
        opts=protected(retained(opts, when=True), when=update.protects_data),
    )

    def name(metadata: ObjectMeta) -> str:
        if user := other_user(metadata, _owner(naming), dry_run=True):
            raise pulumi.RunError(used_namespace(settings.namespace, user))
        return settings.namespace

    may_be_used = pulumi.runtime.is_dry_run() and not update.has_namespace and not update.adopts
    return Cluster(naming, settings, update, namespace.metadata.apply(name) if may_be_used else namespace.metadata.name)


def ensure_namespace(
    name: str, namespace: str, settings: CoreSettings, opts: pulumi.ResourceOptions
) -> pulumi.Output[str]:
    """Create a namespace for the pods of others, unless `create_namespace` is false. Return its name.

    It may exist already, and it has the objects of others. So the stack neither changes nor deletes it.
    """
    if not settings.create_namespace:
        return pulumi.Output.from_input(namespace)
    return Namespace(name, metadata={"name": namespace}, opts=retained(opts, when=True)).metadata.name


def refuse_unknown(cluster: Cluster, secrets: Sequence[Secret]) -> Cluster:
    """Return the cluster. Until an update has filled the `secrets`, objects in its namespace then wait for a check.

    The check raises RunError if the Secrets have data already: agents use them. Pulumi would take over every object
    that exists. This check is for previews, and for updates in which `refuse_takeover` gets no answer.
    """
    if cluster.update.filled_secrets or cluster.update.adopts:
        if cluster.settings.create_namespace:
            return cluster
        # In a namespace of others, nothing may change before the hook of `not_replaced` has run.
        return replace(cluster, namespace=known_after(secrets, cluster.namespace))

    async def check() -> None:
        # Without a cluster, a preview does not know the data. Then `value_of` returns None; `apply` would not run.
        if any([is_foreign(await value_of(secret.data), cluster.update) for secret in secrets]):
            raise pulumi.RunError(lost_state(cluster.naming.namespace, cluster.naming.name))

    checked = pulumi.Output.all(cluster.namespace, check())
    return replace(cluster, namespace=checked.apply(lambda known: known[0]))


def _owner(naming: Naming) -> str:
    return f"{naming.name} of the stack {stack_name()}"


def owner_annotations(owner: str) -> dict[str, str]:
    """Return the annotations that name the owner of a namespace.

    The first one makes Kubernetes refuse the update of another stack, which would give it another value. A preview
    overwrites such conflicts, so the second one, whose key differs for each owner, shows who else uses the namespace.
    """
    return {_OWNER: owner, f"{_OWNER}-{hashlib.sha256(owner.encode()).hexdigest()[:8]}": owner}


def other_user(metadata: ObjectMeta, owner: str, *, dry_run: bool) -> str:
    """Return who else uses the namespace that a new stack would create, as a predicate; empty if nobody does. Pure.

    With `dry_run`, `metadata` is the answer to a preview, which has added this stack's annotations.
    """
    if not metadata.resource_version:  # the namespace does not exist
        return ""
    owners = {value for key, value in (metadata.annotations or {}).items() if key.startswith(_OWNER)} - {owner}
    if owners:
        return f"belongs to {' and '.join(sorted(owners))}"
    entries = metadata.managed_fields or []
    others = [entry.manager for entry in entries if _OWNER not in str(entry.fields_v1)]
    if len(entries) - len(others) > dry_run:
        # This stack has set the annotation, before it was interrupted or destroyed.
        return ""
    creators = " and ".join(sorted({*filter(None, others)})) or "somebody else"
    return f"was created by {creators}, not by this stack"
