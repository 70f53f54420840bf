"""A peering between two Kubernetes clusters through a rotation, a fault and a restore: docs/reference/faults.md."""

import pytest

from tests.support.mesh import no_call_fails, wait_for_answers
from tests.support.operations import consul_cluster, rotate
from tests.support.peers import kill_leaders
from tests.support.sites import explained


@pytest.fixture(scope="module", autouse=True)
def unpeered(pair, tmp_path_factory):
    """Return a snapshot of east from before the handshake."""
    file = tmp_path_factory.mktemp("snapshots") / "unpeered.snap"
    consul_cluster(pair.east.stack, "snapshot", "east", file)
    return file


def test_behind_load_balancers_the_peers_need_no_route_to_pods(pair):
    assert "warning" not in pair.peer()
    pair.wait_for_news()
    wait_for_answers(pair.west.apps)
    with no_call_fails(pair.west.apps):
        pair.east.replace_mesh_gateways()
    assert "instances of store that Envoy knows" in explained(pair.east.stack, "mesh_gateway", "store")


def test_no_call_fails_during_a_rotation_of_the_acceptors_ca(pair):
    stack = pair.east.stack
    with no_call_fails(pair.west.apps):
        consul_cluster(stack, *rotate(stack, "ca"))
    stack.read_settings()
    pair.wait_for_news()


def test_the_dialer_connects_again_after_the_acceptors_leader_is_killed(pair):
    with no_call_fails(pair.west.apps):
        kill_leaders(pair.east)
        pair.wait_for_news()


def test_the_command_mends_a_restore_from_before_the_peering(pair, unpeered):
    consul_cluster(pair.east.stack, "restore", "east", unpeered, "--yes")
    assert "There is no peering with west" in pair.east.status()
    pair.peer()
    pair.wait_for_news()
    wait_for_answers(pair.west.apps)
