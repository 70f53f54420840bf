"""Subsets, time-outs and the visitor's address at the gateways: docs/how-to/addons/gateways.md."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.full.edge.gateways import BETA, DOOR, FORGED, SHOP, only, seen, seen_from_outside
from tests.support.consul import wait_for
from tests.support.sites import explained


def test_visitors_and_callers_in_the_mesh_get_the_same_subsets(stack, mesh):
    for target in (["web"], [DOOR, SHOP]):
        assert seen(mesh, *target).startswith("200 stable")
        assert seen(mesh, *target, BETA).startswith("200 beta")
    assert "does not apply here" in explained(stack, "public_gateway")


def test_a_route_has_the_time_out_of_its_service_or_its_own(stack, mesh):
    with ThreadPoolExecutor() as pool:
        slow = [pool.submit(seen, mesh, f"{DOOR}/18", *headers) for headers in ([], [SHOP, BETA])]
        chosen = ("-Hx-envoy-upstream-rq-timeout-ms:60000", *FORGED)
        assert seen(mesh, f"{DOOR}/18", "-HHost:quick.test", *chosen).startswith("504")
        assert "FAIL  time-out" in explained(stack, "public_gateway", "web", check=False)
    assert [answer.result()[:3] for answer in slow] == ["200", "200"]


def test_a_visitor_cannot_choose_its_address(cluster, mesh, visitor):
    for request in ([f"https://{DOOR}"], [DOOR, *FORGED], [DOOR, SHOP, BETA, *FORGED]):
        assert seen(mesh, *request).strip().endswith(f"{only(mesh.address('caller'))}x-original-forwarded-for=")
    wait_for("load balancer", lambda: seen_from_outside(cluster).startswith("200"))
    assert only(visitor) in seen_from_outside(cluster, *FORGED)


@pytest.mark.parametrize(
    ("entry", "url", "answer", "asked", "finding"),
    [
        ("service-splitter/web", DOOR, "503", ("public_gateway", "web"), "FAIL  router"),
        ("service-defaults/billing", "billing", ":authority=billing", ("west-apps/caller", "billing"), "FAIL  host"),
    ],
    ids=["splitter", "protocol"],
)
def test_explain_finds_a_missing_entry(stack, consul, mesh, entry, url, answer, asked, finding):
    before = consul.api(f"config/{entry}")
    consul.api(f"config/{entry}", "--request", "DELETE")
    wait_for("wrong answer", lambda: answer in seen(mesh, url))
    said = explained(stack, *asked, check=False)
    consul.api("config", "--request", "PUT", "--data", json.dumps(before))
    assert finding in said
    wait_for("right answer", lambda: (found := seen(mesh, url)).startswith("200") and answer not in found)
