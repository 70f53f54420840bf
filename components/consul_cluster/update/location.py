"""Find out whether the provider's Kubernetes has the stack's cluster, or another cluster of the same name.

A refresh in the wrong context removes objects from the state, and records those of the other cluster. So the check
compares only the names that Pulumi has generated, and the gossip key, whose fingerprint is in the record.
"""

import os
from collections.abc import Sequence
from enum import Enum, auto

import pulumi

from consul_cluster.basics.kubectl import KubectlError, Object
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.existence import NoAnswerError, exists
from consul_cluster.engine.output_values import result_of
from consul_cluster.engine.provider_config import kubectl_of
from consul_cluster.engine.stack import State
from consul_cluster.resources.namespace import gossip_fingerprint
from consul_cluster.state.stack_state import CONFIG_MAP_TYPE, SECRET_TYPE, children
from consul_cluster.state.update import Update
from consul_cluster.update.live.findings import by_name
from consul_cluster.update.rules.live_refusals import RECREATES


class Found(Enum):
    """What Kubernetes has in the cluster's place."""

    OWN = auto()
    OTHER = auto()
    NOTHING = auto()


def locate(
    naming: Naming, state: State, update: Update, objects: Sequence[Object] | None, opts: pulumi.ResourceOptions
) -> Found | None:
    """Return what Kubernetes has; None if nobody can tell, or if the user asks to create the cluster again.

    `objects` are those of the cluster's name in its namespace, if kubectl has listed them.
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
    return Found.OWN if key in update.last.values.values() else Found.OTHER


def _exists(type_: str, naming: Naming, name: str, opts: pulumi.ResourceOptions) -> bool | None:
    try:
        return result_of(exists(type_, f"{naming.namespace}/{name}", opts))
    except NoAnswerError:
        return None
