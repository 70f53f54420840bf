"""Faults and changes under load: no write, lock, instance or call in the mesh is lost."""

import pytest

from tests.support.certificates import served
from tests.support.consul import server_names, wait_for
from tests.support.faults import FORCED_DELETION, Scene, check_hand_over, killed
from tests.support.journey import under_load
from tests.support.load import Load
from tests.support.mesh import roll_out
from tests.support.operations import consul_cluster, rotate
from tests.support.writes import WRITE_TIMEOUT_SECONDS
from tools.devcluster.faults import pods_preferred


@pytest.fixture
def write_timeout_seconds():
    return WRITE_TIMEOUT_SECONDS


@pytest.fixture(autouse=True)
def load(stack, consul, apps, mesh, write_timeout_seconds):
    with under_load(stack, consul, apps, mesh, write_timeout_seconds):
        yield


@pytest.fixture
def linearizable(stack, consul):
    """Add a heavier load. Beside it, an update would take much longer on two cores."""
    with Load(consul, stack.outputs()["caCertificate"]):
        yield


@pytest.mark.usefixtures("linearizable")
def test_a_killed_leader_is_replaced_by_an_election(cluster, stack, consul):
    scene = Scene.now(cluster, stack, consul)
    # This also shows that the check of the next test can fail.
    with pytest.raises(AssertionError, match=f"{scene.leader} did not hand over"):
        check_hand_over(scene, killed, FORCED_DELETION.hand_over_attempts)
    wait_for("restart", lambda: consul.restarts()[scene.leader])
    consul.wait_healthy()


# A write that is sent to the deleted pod hangs: docs/reference/faults.md.
@pytest.mark.parametrize("write_timeout_seconds", [3])
def test_a_leader_that_is_deleted_by_force_hands_over(cluster, stack, consul):
    # During the deletion, kubelet and containerd would starve the leader on a slow machine.
    with pods_preferred(cluster):
        check_hand_over(Scene.now(cluster, stack, consul), FORCED_DELETION.cause, FORCED_DELETION.hand_over_attempts)
    consul.wait_healthy()


def test_a_rollout_in_the_mesh_drops_no_call(mesh):
    roll_out(mesh)


def test_a_rotation_replaces_every_certificate_without_a_restart(stack, consul):
    before, agents = served(consul), consul.uids()
    consul_cluster(stack, *rotate(stack, "certificates"))
    stack.read_settings()
    assert [at for at, item in served(consul).items() if item.public_key() == before[at].public_key()] == []
    assert consul.uids() == agents


def test_two_servers_are_added_without_a_restart(stack, consul):
    before = consul.uids()
    stack.configure(stack.settings | {"serverReplicas": 5})
    stack.up()
    assert {peer.name for peer in consul.peers() if peer.voter} == server_names(5)
    assert before.items() <= consul.uids().items()
