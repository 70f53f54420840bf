"""Pods whose sidecars register at a client keep working beside those that register in the catalog."""

from tests.support.applications import application, instances
from tests.support.consul import Consul
from tests.support.mesh import (
    STORES,
    call,
    key_of_store,
    no_call_fails,
    prepare,
    roll_out,
    running_caller,
    running_stores,
    with_mesh,
)
from tests.support.pods import IDLE, running
from tests.support.releases import FORMAT_3, FORMAT_4, extracted
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack
from tests.support.writes import writes

NAMESPACE = "mesh-upgrade"
BASE = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")} | {"namespace": NAMESPACE}
CALLED = dict.fromkeys(STORES, "127.0.0.1") | {80: f"consul-door-gateway.{NAMESPACE}.svc.cluster.local"}


def test_the_update_from_format_3_loses_no_call_and_replaces_the_keys_that_anybody_could_read(cluster, tmp_path):
    mesh = prepare(cluster)
    stack = Stack(tmp_path / "stack", "upgrade", cluster.kubeconfig, project=extracted(FORMAT_3, tmp_path / "before"))
    stack.configure(with_mesh(BASE))
    with stack.updated(NAMESPACE), running_stores(mesh, replicas=1), running_caller(mesh):
        consul = Consul(cluster.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])
        urns, objects, key = stack.urns(), consul.lasting_objects(), key_of_store(mesh)
        with no_call_fails(mesh), writes(stack, consul), consul.watched("server", 3) as missing:
            stack.project = PROJECT_DIR
            stack.up()
        assert max(missing) == 1
        assert urns <= stack.urns()
        assert objects <= consul.lasting_objects()
        assert key_of_store(mesh) != key


def test_the_update_from_format_4_and_the_rollout_after_it_lose_no_call(cluster, tmp_path):
    def kinds_of_nodes(service):
        return {each["Node"]["Node"].split("-")[1] for each in instances(consul, service)}

    mesh = prepare(cluster)
    stack = Stack(tmp_path / "stack", "upgrade", cluster.kubeconfig, project=extracted(FORMAT_4, tmp_path / "before"))
    door = {"listeners": [{"port": 80, "routes": [{"service": "http-store"}]}]}
    stack.configure(with_mesh(BASE) | {"apiGateways": {"door": door}, "registerServices": True})
    with stack.updated(NAMESPACE), running_stores(mesh, replicas=1), running_caller(mesh):
        consul = Consul(cluster.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])
        urns, objects = stack.urns(), consul.lasting_objects()
        with no_call_fails(mesh, CALLED):
            with writes(stack, consul), consul.watched("server", 3) as missing:
                stack.project = PROJECT_DIR
                stack.up()
            # The new gateway and a new pod call old pods. After the rollout, the old caller calls new ones.
            newer = application("newer", IDLE, mesh="store:5432")
            newer["spec"]["serviceAccountName"] = "caller"
            with running(mesh, newer):
                assert call(mesh, "newer", "127.0.0.1:5432/health") == "ok\n"
            assert (kinds_of_nodes("http-store"), kinds_of_nodes("door_gateway")) == ({"client"}, {"mesh"})
            roll_out(mesh)
            assert kinds_of_nodes("http-store") == {"mesh"}
        assert max(missing) == 1
        assert urns <= stack.urns()
        assert objects <= consul.lasting_objects()
        stack.preview("--expect-no-changes")
