"""What the mesh sync makes of EndpointSlices and the catalog."""

from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.syncs.program.mesh.pods import PodKey, changed, read_pods
from consul_cluster.addons.syncs.program.mesh.readiness import Catalog, changes, pods_to_ask, read_checks

READY, UNREADY = {"ready": True, "serving": True}, {"ready": False, "serving": False}
STOPPING = {"ready": False, "serving": True, "terminating": True}


class Plan(NamedTuple):
    asked: list
    operations: list
    deletions: list

    @property
    def statuses(self):
        checks = [each["Check"]["Check"] for each in self.operations if "Check" in each]
        return [(check["ServiceID"].removesuffix("-12345678"), check["Status"]) for check in checks]


def key(name):
    return PodKey("mesh-n", "shop", f"{name}-12345678")


def pods_in(namespace, **pods):
    endpoints = [
        {"addresses": ["fd00::1"], "nodeName": "n", "targetRef": {"name": name, "uid": "12345678-9"}, "conditions": is_}
        for name, is_ in pods.items()
    ]
    return read_pods({"metadata": {"namespace": namespace}, "endpoints": endpoints or None}, "mesh-")


def plan(statuses, pods, kind="readiness", answers=None, has_node=True, namespace="shop", owners=None):
    """Return the plan for instances of one service in `shop`, and for the pods of a slice in `namespace`."""
    own = {"Node": "mesh-n", "CheckID": "", "Name": "", "ServiceName": "web", "Type": f"pod-{kind}", "ModifyIndex": 1}
    checks = read_checks(
        own | {"ServiceID": f"{name}-12345678", "Notes": f"shop/{name} fd00::1", "Status": status}
        for name, status in statuses.items()
    )
    pods, catalog = pods_in(namespace, **pods), Catalog(checks, {} if checks else {"mesh-n": has_node})
    answers = {key(name): healthy for name, healthy in (answers or {}).items()}
    made = changes(catalog, pods, answers, {"shop", "bank"} - {namespace}, owners or {})
    asked = pods_to_ask(pods, {each.pod: each.Type for each in checks}, ["shop"])
    return Plan([*asked], *([each.operation for each in made if each.deletes == kind] for kind in (False, True)))


def test_only_differences_are_written_and_new_pods_first():
    before = {"a": "passing", "b": "passing", "c": "critical", "d": "passing", "e": "critical"}
    made = plan(before, {"a": STOPPING, "b": UNREADY, "c": READY, "d": READY, "e": UNREADY})
    assert made.statuses == [("c", "passing"), ("b", "critical"), ("a", "critical")]
    assert {each["Check"]["Verb"] for each in made.operations} == {"cas"}


def test_a_pod_whose_name_is_reserved_for_another_namespace_gets_no_traffic():
    assert plan({"a": "passing"}, {"a": READY}, owners={"web": ["bank"]}).statuses == [("a", "critical")]
    assert plan({"a": "passing"}, {"a": READY}, owners={"web": ["bank", "shop"]}).statuses == []


def test_the_last_pod_takes_calls_while_its_successor_starts():
    assert plan({"old": "passing", "new": "critical"}, {"old": STOPPING, "new": UNREADY}).statuses == []
    other = plan({"old": "passing", "a": "passing"}, {"old": STOPPING, "a": UNREADY}, "check")
    assert other.statuses == [("old", "critical")]
    assert plan({"old": "passing"}, {"old": STOPPING}).statuses == [("old", "critical")]


@pytest.mark.parametrize(
    ("before", "answers", "after"),
    [
        ("critical", {"a": True}, "passing"),
        ("passing", {"a": False}, "critical"),
        ("passing", {}, ""),
        ("critical", {}, ""),
    ],
)
def test_envoy_decides_about_an_unready_pod_with_its_own_check(before, answers, after):
    made = plan({"a": before}, {"a": UNREADY}, "check", answers)
    assert (made.asked, made.statuses) == ([key("a")], [("a", after)] if after else [])


def test_a_new_pod_is_asked_until_its_registration_shows_that_it_has_no_check():
    assert plan({}, {"a": UNREADY}).asked == [key("a")]
    assert plan({"a": "critical"}, {"a": UNREADY}).asked == []
    assert plan({}, {"a": READY, "b": STOPPING}).asked == []
    assert plan({}, {"gateway": UNREADY}, namespace="bank").asked == []


def test_gateways_behind_a_load_balancer_share_their_health():
    assert plan({"g-2-a": "passing"}, {"g-2-a": UNREADY, "g-1-a": READY}, "group").statuses == []
    assert plan({"g-2-a": "passing"}, {"g-2-a": UNREADY, "h-1-a": READY}, "group").statuses == [("g-2-a", "critical")]


def test_a_dead_pod_is_critical_at_once_and_deleted_later():
    first = plan({"a": "passing"}, {})
    assert (first.statuses, len(first.operations)) == ([("a", "critical")], 1)
    assert [each["Service"]["Verb"] for each in first.deletions] == ["delete"]
    assert plan({"a": "critical"}, {"a": UNREADY}) == ([], [], [])


def test_a_node_exists_while_it_has_pods():
    (creation,) = plan({}, {"a": UNREADY}, has_node=False).operations
    assert creation["Node"]["Node"]["Node"] == "mesh-n"
    assert plan({}, {"a": READY}) == plan({}, {}, has_node=False) == ([], [], [])
    assert plan({}, {}).deletions == [{"Node": {"Verb": "delete", "Node": {"Node": "mesh-n"}}}]


def test_a_namespace_without_its_service_keeps_its_instances():
    assert plan({"a": "passing", "b": "critical"}, {"b": READY}, namespace="bank") == ([], [], [])


NAMES = st.sampled_from(["a", "b", "c", "d"])
PODS = st.dictionaries(NAMES, st.sampled_from([READY, UNREADY, STOPPING]))
SEEDED = settings(derandomize=True)


@SEEDED
@given(st.dictionaries(NAMES, st.sampled_from(["passing", "critical"])), PODS)
def test_ready_pods_get_calls_and_others_only_while_none_is_ready(statuses, pods):
    after = statuses | dict(plan(statuses, pods).statuses)
    healthy = {name for name, status in after.items() if status == "passing"}
    ready = {name for name in statuses if pods.get(name) == READY}
    assert healthy == ready or (not ready and all(pods[name] == STOPPING for name in healthy))
    assert plan(after, pods).statuses == []
    assert len(plan(after, pods).deletions) == len(statuses.keys() - pods.keys()) + (not statuses and not pods)


@SEEDED
@given(PODS, PODS)
def test_a_new_version_of_a_slice_names_just_the_pods_that_differ(old, new):
    differing = {key(name) for name in old | new if old.get(name) != new.get(name)}
    assert {*changed(pods_in("shop", **old), pods_in("shop", **new))} == differing
