"""The leader is killed under load. The scenario `faults` has the other faults."""

from tests.support.consul import wait_for
from tests.support.faults import Scene, killed
from tests.support.load import Load
from tests.support.mesh import no_call_fails
from tests.support.writes import writes


def test_a_killed_leader_loses_no_write_and_no_request_in_the_mesh(cluster, stack, consul, mesh):
    scene = Scene.now(cluster, stack, consul)
    with writes(stack, consul), no_call_fails(mesh), Load(consul, stack.outputs()["caCertificate"]):
        killed(scene)
        wait_for("restart", lambda: consul.restarts()[scene.leader])
        consul.wait_healthy()
