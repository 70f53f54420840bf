"""A second stack becomes a peer, and the mesh fails over to it. Then the stack gets its remaining features."""

import re

import pytest

from consul_cluster.addons.syncs.program.health import AGE_METRIC
from consul_cluster.addons.syncs.sync_pods import HEALTH_PORT
from consul_cluster.basics.consul_versions import MAINTAINED
from consul_cluster.basics.image_references import tag_version
from tests.support.consul import wait_for
from tests.support.mesh import STORES, allowing, call, no_call_fails, rules, running_example, running_stores, with_mesh
from tests.support.operations import consul_cluster
from tests.support.peers import Site
from tests.support.pods import running
from tests.support.stack import PROJECT_DIR, Stack

# These come last, because their pods would slow down all other tests.
REMAINING_FEATURES = {
    "apiGateways": {"door": {"listeners": [{"port": 80, "service": "cart"}]}},
    "terminatingGateway": {"cart": {}},
    "registerServices": True,
    "externalServices": {"billing": ["billing.invalid:443"]},
    "serviceLogins": ["web/payroll"],
    "chartNamespace": "chart",
}


@pytest.fixture(scope="module")
def west(cluster, stack, tmp_path_factory):
    """Yield the peer, which has one server and one client, and exports its stores."""
    folder = tmp_path_factory.mktemp("west")
    west = Site(Stack(folder, "west", cluster.kubeconfig, backend=stack.backend), cluster, stack.name)
    west.stack.configure(with_mesh({"environment": "development", "namespace": "west", "storageNodes": ["node-1"]}))
    west.update(
        serverReplicas=1,
        clientReplicas=1,
        clientNamespaces=[west.apps.namespace],
        meshNamespaces=[west.apps.namespace],
        teamRules=True,
        serviceLogins=[f"{west.apps.namespace}/back"],
        peers={stack.name: {"namespace": stack.settings["namespace"], "exports": [*STORES.values()]}},
        intentions={store: [f"{stack.name}/caller"] for store in STORES.values()},
    )
    with running_stores(west.apps, replicas=1):
        assert "warning" not in consul_cluster(stack, "peer", stack.name, "west")
        yield west


def test_the_peer_finds_the_exported_service(west, apps):
    addresses = sorted(pod["status"]["podIP"] for pod in apps.objects("pods", "--selector=app=app"))
    assert len(addresses) == 3
    wait_for("instances at the peer", lambda: west.imported("app") == addresses)


def test_the_mesh_fails_over_to_the_peer(cluster, stack, west, mesh):
    here = Site(stack, cluster, west.stack.name)
    wait_for("gateways", lambda: all(len(here.imported(f"{store}-sidecar-proxy")) == 2 for store in STORES.values()))
    with no_call_fails(mesh):
        mesh.kubectl("scale", "deployment", *STORES.values(), "--replicas=0")
        wait_for("end of the stores", lambda: "store" not in mesh.kubectl("get", "pods"))


def test_a_teams_rule_lets_a_transparent_proxy_call(west):
    with running(west.apps, rules("back", allowing("back", "front"))), running_example(west.apps, "transparent-proxy"):
        wait_for("answer", lambda: call(west.apps, "deployment/front", "back:9080").startswith("back-"))


def test_the_watch_of_a_quiet_mesh_lasts(west):
    def age():
        metrics = west.consul.run("deployment/consul-mesh-sync", "wget", "-qO-", f"127.0.0.1:{HEALTH_PORT}/metrics")
        return float(re.findall(f"{AGE_METRIC}.*Watch of the mesh's pods.* (.+)", metrics)[0])

    # Each watch resets the age when it opens. One that the API server gives up ends after 3 s.
    wait_for("a watch of 7 s", lambda: 7 <= age() < 30)


def test_a_call_passes_both_gateways_to_a_service_that_comes_later(stack, mesh):
    stack.configure(stack.settings | REMAINING_FEATURES)
    stack.up()
    mesh.kubectl("apply", "--filename", str(PROJECT_DIR / "examples" / "services"))
    wait_for("answer", lambda: call(mesh, "caller", "consul-door-gateway.e2e").startswith("cart-"))


def test_the_journey_leaves_no_problem_and_no_drift(stack, west):
    status = consul_cluster(stack, "status", stack.name)
    assert "No problems" in status
    assert status.count("gets no more security fixes") == (tag_version(stack.settings["image"]) < MAINTAINED)
    stack.preview("--expect-no-changes")
