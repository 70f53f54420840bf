"""The lock's place among the resources, and what an update says without one. tests/full has what Kubernetes denies."""

import pytest

from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.update.decide import decide
from tests.support.graph import EVERYTHING, declare, development, production
from tests.support.plans import facts_of, healthy_state

LOCK = {"ConfigMap consul-lock", "ValidatingAdmissionPolicyBinding consul-lock.consul", "NamespacePatch consul-lock"}


def test_a_destroy_opens_its_own_lock_and_then_meets_that_of_others_before_it_deletes_anything():
    graph = declare(development(**EVERYTHING))
    others = {name for name in graph.inputs if not name.startswith("ConsulCluster")} - LOCK
    assert graph.dependencies["ConfigMap consul-lock"] == others
    assert graph.dependencies["NamespacePatch consul-lock"] > LOCK - {"NamespacePatch consul-lock"}


def test_production_cannot_open_its_lock_without_the_teardown():
    assert "NamespacePatch consul-lock" in declare(production()).protected
    assert "NamespacePatch consul-lock" not in declare(development()).protected


@pytest.mark.parametrize("obstacle", ["forbidden", KubectlError("forbidden")])
def test_an_update_without_a_lock_says_what_is_unprotected(obstacle):
    plans = [decide(each, facts_of(each, lock_obstacle=obstacle)) for each in (production(), development())]
    assert [plan.locks for plan in plans] == [False, False]
    assert plans[0].warnings[0] == (
        "The cluster has no lock, so pulumi destroy of another stack in this context, or kubectl delete namespace, "
        "would delete its servers and their claims. The lock needs Kubernetes 1.30, kubectl, and permission to manage "
        "a ValidatingAdmissionPolicy and its binding, and to patch the namespace. The reason: forbidden"
    )
    assert plans[1].warnings == []
    assert plans[1].notes[0].startswith("The cluster has no lock, so pulumi destroy of another stack in this context w")


def test_a_stack_that_others_may_update_learns_how_to_do_without_the_lock():
    shared = development(create_namespace=False)
    assert "If they cannot get it, set lockEnabled to false" in decide(shared, facts_of(shared)).notes[0]
    assert decide(development(), facts_of(development())).notes == []
    assert LOCK & declare(development(lock_enabled=False)).inputs.keys() == {"ConfigMap consul-lock"}


def test_a_preview_that_cannot_ask_promises_a_running_cluster_no_lock():
    unasked = {"lock_obstacle": KubectlError("no cluster"), "previews": True, "connected": False}
    plan = decide(development(), facts_of(development(), healthy_state(development()), **unasked))
    assert (plan.locks, plan.notes) == (False, [])
