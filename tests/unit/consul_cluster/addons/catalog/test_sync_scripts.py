"""The programs that turn Services and EndpointSlices into transactions."""

import json
import subprocess
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.addons.catalog.sync import sync_command, sync_environment
from consul_cluster.basics.naming import Naming
from tests.support.graph import development
from tests.support.image import image_command, run_in_image

*_, FUNCTIONS, INSTANCES, TRANSACTIONS, _ = sync_command()
SETTINGS = development(
    client_namespaces=["shop", "bank"],
    register_services=True,
    service_logins=["bank/vault"],
    external_services={"pay": ["a.test:1"]},
)


def jq(program: str, *inputs: Any) -> list[Any]:
    command = [*image_command("jq"), "--null-input", "--compact-output", program]
    environment, text = (
        sync_environment(Naming("consul", "consul"), SETTINGS) | {"KEYS": "shop.web"},
        "".join(map(json.dumps, inputs)),
    )
    return [*map(json.loads, subprocess.check_output(command, input=text.encode(), env=environment).splitlines())]


def endpoints(*conditions: dict[str, bool], family: str = "IPv4") -> dict[str, Any]:
    return {
        "metadata": {"namespace": "shop", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": family,
        "ports": [{"name": "", "port": 8080}],
        "endpoints": [{"addresses": [f"10.0.0.{at}"], "conditions": each} for at, each in enumerate(conditions)],
    }


def wanted(*slices: dict[str, Any], **annotations: str) -> dict[str, Any]:
    own = {f"consul-cluster/{key}": value for key, value in ({"service": "true"} | annotations).items()}
    service = {"metadata": {"namespace": "shop", "name": "web", "annotations": own}, "spec": {"ports": [{"port": 80}]}}
    lists = ({"kind": "ServiceList", "items": [service]}, {"kind": "EndpointSliceList", "items": slices})
    return jq(FUNCTIONS + INSTANCES, *lists)[0].get("shop.web", {})


def test_only_a_pod_that_serves_and_stays_is_healthy() -> None:
    conditions = ({}, {"ready": False}, {"ready": True, "serving": False}, {"ready": True, "terminating": True})
    assert [each["ready"] for each in wanted(endpoints(*conditions))["instances"]] == [True, False, False, False]


def test_an_endpoint_in_several_slices_is_one_instance() -> None:
    slices = (endpoints({"ready": False}), endpoints({}), endpoints({}, {}, family="IPv6"))
    (instance,) = wanted(*slices)["instances"]
    assert (instance["ID"], instance["Port"], instance["ready"]) == ("shop.web.10.0.0.0", 8080, True)


@settings(max_examples=20)
@given(st.sampled_from(["service", "port", "address", "tags", "meta"]), st.text(st.characters(codec="utf-8")))
def test_any_value_gives_an_instance_or_a_problem_in_one_line(key: str, value: str) -> None:
    found = wanted(endpoints({}), **{key: value})
    if problem := found.get("problem"):
        assert problem.startswith(f"annotation consul-cluster/{key} = ")
        assert "\n" not in problem
    assert len(found.get("instances", ())) == (0 if problem else 1)


@pytest.mark.parametrize("name", ["consul", "consul-login", "db-sidecar-proxy", "Vault", "pay"])
def test_a_reserved_name_is_refused(name: str) -> None:
    assert f"another name than {name.lower()}" in wanted(endpoints({}), service=name)["problem"]


def test_only_differences_are_written() -> None:
    def operations(now: dict[str, Any], *others: dict[str, str]) -> list[str]:
        node = {"Node": {}, "Services": before["instances"]}
        checks = [{"CheckID": each["ID"], "ServiceID": each["ID"], "Status": "passing"} for each in before["instances"]]
        _, *transactions = jq(FUNCTIONS + TRANSACTIONS, {"shop.web": now}, node, [*checks, *others], {})
        return [f"{body['Verb']} {kind}" for each in transactions for step in each for kind, body in step.items()]

    before = wanted(endpoints({}, {}))
    assert operations(before) == operations(wanted(service="a.b")) == []
    assert operations(wanted(endpoints({"ready": False}))) == ["set Check", "delete Service"]
    assert operations(wanted(endpoints({}, {}, {}))) == ["set Service", "set Check"]
    assert operations(wanted(endpoints({}, {}), service="false")) == ["delete Service"] * 2
    assert operations(before, {"CheckID": "other", "ServiceID": "shop.web.10.0.0.0"}) == ["delete Check"]
    before["instances"][0]["Service"] = "vault"
    assert operations(wanted(service="vault")) == ["delete Service"]


def test_an_instance_without_a_port_is_written_once() -> None:
    instance = {"ID": "shop.web.a", "Service": "a", "Address": "10.0.0.1"}
    now = {"shop.web": {"instances": [instance | {"Port": 0}]}}
    assert jq(FUNCTIONS + TRANSACTIONS, now, {"Node": {}, "Services": [instance]}, [], {})[1:] == []


def test_an_overtaken_round_repeats_only_the_keys_that_needed_a_write(tmp_path):
    state = {"a.busy": {"verified": False}, "a.new": {"verified": False}, "a.right": {"verified": [2, 9]}}
    (tmp_path / "state").write_text(json.dumps(state))
    overtaken = """round() { return "$OVERTAKEN"; }
        cd "$WORK"; mkdir changed backlog
        touch changed/a.busy backlog/a.busy backlog/a.new backlog/a.right backlog/a.empty
        drain && echo */a.*"""
    shell, option, program, *arguments = sync_command()
    command = [shell, option, program.rstrip().removesuffix("main") + overtaken, *arguments]
    assert run_in_image(tmp_path, command, {"WORK": str(tmp_path)}) == (0, "backlog/a.new changed/a.busy\n")
