"""Tell the resources of one cluster from those of a cluster with the same name below another parent."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from typing import NamedTuple

import pulumi

from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.existence import NewProviderError, NoAnswerError, exists
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.mocks import is_mocked
from consul_cluster.engine.output_values import result_of, value_of
from consul_cluster.engine.provider_config import provider_config
from consul_cluster.engine.stack import State, this_run
from consul_cluster.settings.placeholders import PLACEHOLDER
from consul_cluster.state.record import MARK_SUFFIX
from consul_cluster.state.stack_state import CONFIG_MAP_TYPE, STASH_TYPE, objects_in, outputs_of, qualified_type
from consul_cluster.update.hooks.guard import RefusedError
from consul_cluster.update.rules.live_refusals import forgotten_alias

_STACK = "pulumi:pulumi:Stack"

# For each namespace, whether each of its clusters creates it.
_claims = defaultdict[Hashable, dict[str, bool]](dict)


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


def clusters_named(name: str, state: State) -> Iterator[tuple[str, State]]:
    """Yield the qualified type and the resources of each cluster of this name that has a record. Pure."""
    for record in outputs_of(state, STASH_TYPE, name):
        type_ = qualified_type(record).rpartition("$")[0]
        yield type_, {urn: each for urn, each in state.items() if f"{qualified_type(urn)}$".startswith(f"{type_}$")}


def _is_component(urn: str, type_: str, naming: Naming) -> bool:
    return urn.endswith(f"::{type_}::{naming.name}")


def _may_be_the_same(naming: Naming, other: State, opts: pulumi.ResourceOptions) -> bool:
    """Return whether another cluster of the state has this namespace, and may be in the same Kubernetes cluster."""
    (record,) = outputs_of(other, STASH_TYPE, naming.name).values()
    if record["input"]["namespace"] != naming.namespace:
        return False
    # Pulumi generates the name of this ConfigMap, so no other Kubernetes cluster has it.
    for config in objects_in(other, CONFIG_MAP_TYPE, naming.name, naming.namespace):
        try:
            return result_of(exists(CONFIG_MAP_TYPE, f"{naming.namespace}/{config['metadata']['name']}", opts))
        except NoAnswerError as error:
            return not isinstance(error, NewProviderError)
    # The state has no ConfigMap. If the other cluster was healthy, a refresh has removed it; if not, it may be new.
    return bool(outputs_of(other, STASH_TYPE, f"{naming.name}{MARK_SUFFIX}"))
