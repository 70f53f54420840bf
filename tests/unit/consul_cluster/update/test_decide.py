"""Properties of the decision, for any mix of what others have done and of what could not be read."""

import copy

import pulumi
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.resources.contribution import Question
from consul_cluster.update.decide import decide
from consul_cluster.update.plan import Found
from tests.support.graph import development, in_state, production
from tests.support.live_objects import addresses, claim, servers, service, volume
from tests.support.plans import facts_of, healthy_state, observed_plan

seeded = settings(database=None, max_examples=25)
STATE = healthy_state(development())
ordinals = st.sets(st.integers(0, 4))

RESTARTING = [{"log_level": "debug"}, {"server_resources": {"requests": {"cpu": "1"}}}]
HARMLESS = [{}, {"client_replicas": 5}, {"service_tokens": ("web",)}]


def live(claims=(), volumes=(), moved=()):
    """Return the objects of three servers and two removed ones. The arguments are the ordinals with a fault."""
    objects = [servers(), addresses("consul-addresses", {f"consul-{each}": f"10.0.0.{each}" for each in range(3)})]
    for each in range(5):
        objects += [claim(each, each in claims), volume(each, deleted=each in volumes)]
        objects += [service(f"consul-{each}", f"10.0.{int(each in moved)}.{each}")]
    return objects


def outcome(declared, state=STATE, **facts):
    """Return the plan, or the refusal."""
    try:
        return decide(declared, facts_of(declared, state, **facts))
    except pulumi.RunError as error:
        return str(error)


@seeded
@given(ordinals, ordinals, st.sampled_from(RESTARTING + HARMLESS), st.booleans())
def test_deleted_storage_is_always_named_and_refuses_only_a_restart(claims, volumes, change, degraded):
    decided = outcome(development(**change, allow_degraded=degraded), objects=live(claims, volumes))
    affected = {each for each in claims | volumes if each < 3}
    assert isinstance(decided, str) is bool(affected and change in RESTARTING and not degraded)
    said = decided if isinstance(decided, str) else "\n".join(decided.warnings)
    assert {each for each in range(5) if f"consul-{each}" in said} == affected


@seeded
@given(ordinals, st.sampled_from(RESTARTING + HARMLESS))
def test_only_other_addresses_run_the_check_again(moved, change):
    plan = outcome(development(**change), objects=live(moved=moved))
    assert {move.agent for move in plan.moves} == {f"consul-{each}" for each in moved if each < 3}
    assert plan.update.interruptions == bool(plan.moves)


@seeded
@given(st.sets(st.sampled_from(["nodes", "APIs", "volumes"])), st.sampled_from(RESTARTING + HARMLESS), st.data())
def test_what_is_unknown_refuses_nothing_and_is_named_in_one_line(subjects, change, data):
    answers = {Question(subject, print): KubectlError("forbidden") for subject in subjects}
    known = data.draw(st.lists(st.sampled_from(live()), unique_by=id))
    plan = outcome(development(**change), objects=known, answers=answers)
    assert plan.update == outcome(development(**change), objects=live(), found=Found.OWN).update
    assert (plan.warnings, len(plan.notes)) == ([], bool(subjects))
    assert all(subject in plan.notes[0] for subject in subjects)


@seeded
@given(ordinals, st.sampled_from(RESTARTING + HARMLESS), st.booleans())
def test_another_kubernetes_is_refused_whatever_the_settings_say(claims, change, degraded):
    declared = development(**change, allow_degraded=degraded)
    assert "This Kubernetes has none of the objects" in outcome(declared, objects=live(claims), found=Found.NOTHING)
    assert "does not belong to this stack" in outcome(declared, objects=live(claims), found=Found.OTHER)


def test_one_preview_reports_all_errors():
    declared = development(datacenter="other", log_level="debug", service_metadata={"nothing": {"labels": {"a": "b"}}})
    said = outcome(declared, objects=live(claims={1}))
    for error in ("serviceMetadata", "datacenter cannot change", "is being deleted"):
        assert error in said


def test_another_namespace_is_not_taken_for_another_kubernetes(monkeypatch):
    monkeypatch.setenv("PATH", "")
    with pytest.raises(pulumi.RunError, match="namespace cannot change"):
        observed_plan(development(namespace="other"), STATE, Found.NOTHING)


def test_a_cluster_that_was_never_healthy_may_move_but_not_onto_another_one():
    assert decide(development(), facts_of(development(), found=Found.NOTHING)).update.creates
    with pytest.raises(pulumi.RunError, match="does not belong to this stack"):
        decide(development(), facts_of(development(), found=Found.OTHER))


@seeded
@given(ordinals, ordinals, st.randoms(use_true_random=False))
def test_the_decision_changes_no_fact_and_ignores_their_order(claims, moved, random):
    objects = live(claims, moved=moved)
    shuffled, before = random.sample(objects, len(objects)), copy.deepcopy(objects)
    assert outcome(development(), objects=objects) == outcome(development(), objects=shuffled)
    assert objects == before


def test_production_announces_which_volumes_it_keeps_from_being_deleted_with_their_claims():
    objects = live()
    objects[3]["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
    plan = decide(production(), facts_of(production(), healthy_state(production()), objects=objects))
    assert plan.notes == [
        "The volumes pv-1, pv-2, pv-3, pv-4 get the reclaim policy Retain, so that they outlive their claims"
    ]


@pytest.mark.parametrize(("replicas", "change"), [(7, {}), (7, RESTARTING[0]), (0, {}), (0, RESTARTING[0])])
def test_servers_that_somebody_has_scaled_are_named_and_scaled_back(replicas, change):
    scaled = servers()
    scaled["spec"]["replicas"] = replicas
    scaled["metadata"]["annotations"] = {"consul-cluster/replicas": "3"}
    state = healthy_state(development(), **in_state("kubernetes:apps/v1:StatefulSet", "consul", scaled))
    declared = development(**change)
    decided = outcome(declared, state, objects=[scaled])
    assert isinstance(decided, str) is (replicas == 0 and bool(change))
    assert (
        f"Somebody has scaled the StatefulSet consul from 3 to {replicas} replicas, but only serverReplicas changes "
        "the number of servers. An update without other changes scales it back, and so does kubectl -n consul scale "
        "statefulset consul --replicas=3"
    ) in (decided if isinstance(decided, str) else decided.warnings)


def test_a_service_without_an_address_moves_no_agent():
    without = [service("consul-0", "None"), service("consul-1", "") | {"spec": {"type": "ExternalName"}}]
    assert outcome(development(), objects=[*live(), *without]).moves == []
