"""The decision of an update, from facts that a test makes up or that a fake `kubectl` gives."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime
from unittest.mock import patch

import pulumi

from consul_cluster.addons.all_add_ons import AddOns
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.lock import LOCK_TYPE
from consul_cluster.update import observe as facts_module
from consul_cluster.update.decide import decide
from consul_cluster.update.observe import observe
from consul_cluster.update.plan import Facts, Found
from consul_cluster.update.this_update import update_of
from tests.support.add_ons import added
from tests.support.graph import in_state, stash


def healthy_state(settings, **more):
    """Return the outputs in the state of a cluster with these settings, by URN."""
    state = stash("consul", update_of("consul", settings, {}).record)
    state |= stash("consul-healthy", {"image": settings.image}) | in_state(LOCK_TYPE, "consul-lock", {}) | more
    return {urn: resource["outputs"] for urn, resource in state.items()}


def facts_of(settings, state=None, **more):
    """Return facts in which no add-on has a question."""
    update = update_of("consul", settings, state or {})
    contribution = replace(added(settings, update), inquiries=())
    return Facts(Naming("consul", settings.namespace), state or {}, update, contribution, datetime.now(UTC), **more)


def observed_plan(settings, state, found=Found.OWN):
    """Return the plan from the answers of the `kubectl` on the PATH. Kubernetes has `found` in the cluster's place."""

    async def plan():
        own = {"read_state": lambda: state, "require_engine": lambda: None, "locate": lambda *_: found}
        with patch.multiple(facts_module, **own):
            return decide(settings, observe("consul", settings, pulumi.ResourceOptions(), AddOns().contribute))

    return asyncio.run(plan())
