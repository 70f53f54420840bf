"""What the mesh sync makes of EndpointSlices and the catalog."""

import json
import subprocess
from typing import NamedTuple

import pytest

from consul_cluster.addons.catalog.sidecar import jq_program
from consul_cluster.addons.mesh import SCRIPTS
from tests.support.image import image_command

READY, UNREADY = {"ready": True, "serving": True}, {"ready": False, "serving": False}
STOPPING = {"ready": False, "serving": True, "terminating": True}
URL = "http://[fd00::1]:20001/health#12345678"


class Plan(NamedTuple):
    orphans: dict
    urls: list
    transactions: list

    @property
    def statuses(self):
        checks = [each["Check"]["Check"] for each in self.operations if "Check" in each]
        return [(check["ServiceID"].removesuffix("-12345678"), check["Status"]) for check in checks]

    @property
    def operations(self):
        return [operation for transaction in self.transactions for operation in transaction]


def plan(statuses, pods, kind="readiness", answers="", orphans=None, nodes=("mesh-n",), namespace="shop"):
    """Return the plan for instances of one service in `shop`, and for the pods of a slice in `namespace`."""
    own = {"Node": "mesh-n", "ServiceName": "web", "Type": f"pod-{kind}"}
    checks = [
        own | {"ServiceID": f"{name}-12345678", "Notes": f"shop/{name} fd00::1", "Status": status}
        for name, status in statuses.items()
    ]
    endpoints = [
        {"addresses": ["fd00::1"], "nodeName": "n", "targetRef": {"name": name, "uid": "12345678-9"}, "conditions": is_}
        for name, is_ in pods.items()
    ]
    slices = {"items": [{"metadata": {"namespace": namespace}, "endpoints": endpoints or None}]}
    inputs = "".join(map(json.dumps, ([{"Node": node} for node in nodes], checks, slices, orphans or {})))
    command = [*image_command("jq"), "-nc", "--arg", "answers", answers, jq_program("readiness.jq", folder=SCRIPTS)]
    environment = {"NAMESPACES": "shop bank", "MESH_NAMESPACES": "shop", "NODE_PREFIX": "mesh-", "STATUS_PORT": "20001"}
    printed = subprocess.check_output(command, input=inputs, env=environment, text=True)
    orphans, urls, *transactions = map(json.loads, printed.splitlines())
    return Plan(orphans, urls.split(), transactions)


def test_only_differences_are_written_and_new_pods_first():
    before = {"a": "passing", "b": "passing", "c": "critical", "d": "passing", "e": "critical"}
    made = plan(before, {"a": STOPPING, "b": UNREADY, "c": READY, "d": READY, "e": UNREADY})
    assert made.statuses == [("c", "passing"), ("b", "critical"), ("a", "critical")]
    assert {each["Check"]["Verb"] for each in made.operations} == {"cas"}


def test_the_last_pod_takes_calls_while_its_successor_starts():
    assert plan({"old": "passing", "new": "critical"}, {"old": STOPPING, "new": UNREADY}).statuses == []
    other = plan({"old": "passing", "a": "passing"}, {"old": STOPPING, "a": UNREADY}, "check")
    assert other.statuses == [("old", "critical")]
    assert plan({"old": "passing"}, {"old": STOPPING}).statuses == [("old", "critical")]


@pytest.mark.parametrize(
    ("before", "code", "after"),
    [("critical", "200", "passing"), ("passing", "000", "critical"), ("passing", "", ""), ("critical", "", "")],
)
def test_envoy_decides_about_an_unready_pod_with_its_own_check(before, code, after):
    made = plan({"a": before}, {"a": UNREADY}, "check", f"{URL} {code}\n" if code else "")
    assert (made.urls, made.statuses) == ([URL], [("a", after)] if after else [])


def test_a_new_pod_is_asked_until_its_registration_shows_that_it_has_no_check():
    assert plan({}, {"a": UNREADY}).urls == [URL]
    assert plan({"a": "critical"}, {"a": UNREADY}).urls == []
    assert plan({}, {"a": READY, "b": STOPPING}).urls == []
    assert plan({}, {"gateway": UNREADY}, namespace="bank").urls == []


def test_gateways_behind_a_load_balancer_share_their_health():
    assert plan({"g-2-a": "passing"}, {"g-2-a": UNREADY, "g-1-a": READY}, "group").statuses == []
    assert plan({"g-2-a": "passing"}, {"g-2-a": UNREADY, "h-1-a": READY}, "group").statuses == [("g-2-a", "critical")]


def test_a_dead_pod_is_critical_at_once_and_deleted_later():
    first = plan({"a": "passing"}, {})
    assert (first.statuses, len(first.operations)) == ([("a", "critical")], 1)
    old = {key: seen - 20 for key, seen in first.orphans.items()}
    assert [each["Service"]["Verb"] for each in plan({"a": "critical"}, {}, orphans=old).operations] == ["delete"]
    assert plan({"a": "critical"}, {"a": UNREADY}, orphans=old) == ({}, [], [])


def test_a_node_exists_while_it_has_pods():
    assert [each["Node"]["Node"]["Node"] for each in plan({}, {"a": UNREADY}, nodes=()).operations] == ["mesh-n"]
    assert plan({}, {"a": UNREADY}, nodes=(), namespace="other").operations == []
    old = dict.fromkeys(plan({}, {}).orphans, 0)
    assert plan({}, {}, orphans=old).operations == [{"Node": {"Verb": "delete", "Node": {"Node": "mesh-n"}}}]


def test_a_namespace_without_its_service_keeps_its_instances():
    assert plan({"a": "passing", "b": "critical"}, {"b": READY}, namespace="bank") == ({}, [], [])


def test_many_changes_need_several_transactions():
    names = [f"p{number}" for number in range(130)]
    assert [*map(len, plan(dict.fromkeys(names, "critical"), dict.fromkeys(names, READY)).transactions)] == [64, 64, 2]
