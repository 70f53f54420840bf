"""The servers' Services."""

import json
from typing import Any

import pulumi
import pytest

from tests.support.graph import PEERS, Recorder, declare, development, server_addresses, stash

ADDRESSES = ("192.0.2.1", "192.0.2.2", "192.0.2.3")


def test_a_service_that_is_created_again_gets_the_address_that_its_server_advertises() -> None:
    state = stash("consul", declare(development()).inputs["Stash consul"]["input"])
    state |= server_addresses("consul", **{"consul-1": "10.96.0.7"})
    services = declare(development(), state).of_kind("Service")
    assert services["consul-1"]["spec"]["clusterIP"] == "10.96.0.7"
    assert "clusterIP" not in services["consul-0"]["spec"]


def member_ports(recorder: Recorder, service: str) -> set[Any]:
    """Return the ports for other agents at which a server's pod answers calls of a Service."""
    (agent, *_) = recorder.of_kind("StatefulSet")["consul"]["spec"]["template"]["spec"]["containers"]
    by_name = {port["name"]: port["containerPort"] for port in agent["ports"]}
    targets = [port.get("targetPort", port["port"]) for port in recorder.of_kind("Service")[service]["spec"]["ports"]]
    return {by_name.get(target, target) for target in targets} & {8300, 8301}


@pytest.mark.parametrize(
    ("before", "after", "advertised"), [((), ADDRESSES, "consul-0-lb"), (ADDRESSES, (), "consul-0")]
)
def test_a_server_answers_other_agents_only_at_the_address_that_it_advertises(
    before: tuple[str, ...], after: tuple[str, ...], advertised: str
) -> None:
    old, new = (declare(development(server_addresses=addresses)) for addresses in (before, after))
    # Until the end of the update, the Services of both exist.
    new.inputs = {**old.inputs, **new.inputs}
    volumes = {
        item["name"]: item for item in new.of_kind("StatefulSet")["consul"]["spec"]["template"]["spec"]["volumes"]
    }
    files = new.of_kind("ConfigMap")[volumes["addresses"]["configMap"]["name"]]["data"]
    addresses = {"consul-0": "10.0.0.10", "consul-0-lb": "192.0.2.1"}
    assert json.loads(files["consul-0.json"]) == {"advertise_addr": addresses[advertised]}
    assert member_ports(new, advertised) == {8300, 8301}
    (other,) = {"consul-0", "consul-0-lb"} - {advertised}
    assert member_ports(new, other) == set()


def test_one_service_gets_metadata_of_its_own() -> None:
    settings = development(
        server_addresses=ADDRESSES,
        extra_metadata={"services": {"labels": {"team": "all"}}},
        service_metadata={"consul-0-lb": {"labels": {"team": "one"}}},
    )
    teams = {name: each["metadata"]["labels"]["team"] for name, each in declare(settings).of_kind("Service").items()}
    assert teams == dict.fromkeys(teams, "all") | {"consul-0-lb": "one"}


@pytest.mark.parametrize("addresses", [(), ADDRESSES])
def test_metadata_for_an_unknown_service_is_refused_with_the_names_of_all(addresses: tuple[str, ...]) -> None:
    with pytest.raises(pulumi.RunError, match=r"serviceMetadata\.ui cannot be used") as raised:
        declare(development(server_addresses=addresses, service_metadata={"ui": {}}))
    listed = str(raised.value).partition("it has ")[2].split(", ")
    assert {*listed} == {*declare(development(server_addresses=addresses)).of_kind("Service")}


@pytest.mark.parametrize(("peers", "ports"), [({}, {8300, 8301}), (PEERS["peers"], {8300, 8301, 8503})])
def test_a_load_balancer_has_the_port_for_peers_only_with_peers(peers, ports: set[int]) -> None:
    services = declare(development(server_addresses=ADDRESSES, peers=peers)).of_kind("Service")
    assert {port["port"] for port in services["consul-0-lb"]["spec"]["ports"]} == ports
