"""After a restore, the steps that the ACL Job lacks delete the data of unused add-ons, in a real Consul."""

from secrets import randbelow
from types import SimpleNamespace

import pytest

from consul_cluster.basics.identity import MARK, MARK_TEXT
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.snapshots.own_tokens import other_steps
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent
from tools import toolchain

DATA = {"entry", "query", "peer", "consul-sync", "consul-mesh-a"}


def run_steps(agent, variables):
    """Run the steps that an ACL Job with these variables lacks, and return how many there are."""
    server = SimpleNamespace(naming=Naming("consul", "consul"), call=lambda path: agent.api.get(path).json())
    steps = other_steps(server, {"image": toolchain.CONSUL_IMAGE, "env": variables})
    # In a pod, the temporary agent has the loopback for itself.
    trial = f"TRIAL_IP=127.{randbelow(250) + 1}.{randbelow(250)}.201"
    for step in steps:
        command = [trial if word.startswith("TRIAL_IP=") else word for word in step]
        assert agent.run(command, {"STEP_TIMEOUT": "20", "REFUSED": "3"}) == (0, "")
    return len(steps)


def names(agent):
    paths = ("config/service-defaults", "query", "peerings", "catalog/nodes")
    return {each.get("Name") or each["Node"] for path in paths for each in agent.api.get(path).json()} & {*DATA, "own"}


@pytest.mark.parametrize(
    ("variables", "kept"),
    [
        ([{"name": "USED_ADD_ONS"}], set()),
        ([{"name": "USED_ADD_ONS", "value": "peering mesh"}], {"query", "peer", "consul-mesh-a"}),
        ([], DATA),
    ],
    ids=["plain", "with two add-ons", "an earlier version's Job"],
)
def test_only_the_data_of_unused_add_ons_goes(tmp_path, variables, kept):
    with dev_agent(tmp_path) as agent:
        for method, path, body in (
            ("PUT", "config", {"Kind": "service-defaults", "Name": "entry", "Meta": MARK}),
            ("PUT", "config", {"Kind": "service-defaults", "Name": "own"}),
            ("POST", "query", {"Name": "query", "Service": {"Service": "web", "IgnoreCheckIDs": [MARK_TEXT]}}),
            ("PUT", "catalog/register", {"Node": "consul-sync", "Address": "192.0.2.1"}),
            ("PUT", "catalog/register", {"Node": "consul-mesh-a", "Address": "::1", "NodeMeta": {"mesh-sync": "true"}}),
        ):
            agent.api.request(method, path, json=body).raise_for_status()
        # Consul needs its CA for that, which comes a moment after the leader.
        wait_for("peering", lambda: agent.api.post("peering/token", json={"PeerName": "peer", "Meta": MARK}).is_success)
        assert names(agent) == {*DATA, "own"}
        run_steps(agent, variables)
        wait_for("deletion", lambda: names(agent) == {*kept, "own"})


def test_the_steps_succeed_in_a_cluster_without_peering(tmp_path):
    with dev_agent(tmp_path, peering={"enabled": False}) as agent:
        assert run_steps(agent, [{"name": "USED_ADD_ONS"}]) == 4
