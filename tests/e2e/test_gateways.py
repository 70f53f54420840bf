"""Calls enter the mesh by an API gateway, and leave it by the terminating gateway: docs/how-to/addons/gateways.md."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from consul_cluster.addons.catalog.names import container_name
from consul_cluster.basics.naming import Naming
from tests.support.applications import account, application, instances
from tests.support.consul import Consul, client_names, wait_for
from tests.support.faults import Scene, killed
from tests.support.gateways import tls_secret
from tests.support.mesh import (
    CURL,
    EXAMPLES,
    call,
    no_call_fails,
    prepare,
    roll_out,
    running_stores,
    settings_of,
    with_mesh,
)
from tests.support.mesh_changes import (
    clients_restarted,
    each_killed_as_leader,
    mesh_ca_rotated,
    rotated,
    servers_restarted,
)
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, restricted_namespace, running
from tests.support.services import apply
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.sites import explained, site
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "gateways"
DOOR = f"consul-door-gateway.{NAMESPACE}.svc.cluster.local"
DEPLOYMENTS = ("consul-door-gateway", "consul-terminating-gateway")

ROUTES = [
    {"service": "http-store"},
    {"host": "old.test", "service": "legacy"},
    {"host": "old.test", "path": "/health", "service": "http-store"},
    {"host": "old.test:8080", "service": "legacy"},
    {"host": "a.old.test", "path": "/ready", "service": "legacy"},
]
LISTENERS = [
    {"port": 80, "routes": ROUTES},
    {"port": 443, "routes": ROUTES[:1], "tlsSecret": "door"},
    {"port": 5432, "service": "store"},
]
# `secure` is the TLS port of the API gateway, which stands for a service on the internet.
LINKS = {"legacy": {}, "secure": {"serverName": "door.test", "caSecret": "trusted"}}
CALLED = {80: DOOR, 443: f"https://{DOOR}", 5432: DOOR, 7000: "legacy"}


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes) -> Consul:
    return prepare(cluster)


@pytest.fixture(scope="module")
def gated(cluster: LocalKubernetes, mesh: Consul, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack with both gateways, while `caller`, the stores and `legacy` run."""
    stack = Stack(tmp_path_factory.mktemp("gateways"), kubeconfig=cluster.kubeconfig)
    base = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")} | {"namespace": NAMESPACE}
    http = {"Kind": "service-defaults", "Name": "legacy", "Protocol": "http"}
    stack.configure(
        with_mesh(base, http, http | {"Name": "secure", "Protocol": "tcp"}, legacy=["caller"], secure=["caller"])
    )
    stack.up()
    secret, outside = tls_secret("door", "door.test"), restricted_namespace(cluster.kubeconfig, "outside")
    apply(Consul(cluster.kubeconfig, NAMESPACE), secret, secret | {"metadata": {"name": "trusted"}})
    caller = application("caller", IDLE, mesh="true", upstreams="legacy:7000, secure:7000")
    with (
        running(outside, account("legacy"), site("legacy")),
        running_stores(mesh),
        running(mesh, account("caller"), caller),
    ):
        external = {"legacy": [f"{outside.address('legacy')}:8080"], "secure": [f"{DOOR}:443"]}
        gateways = {"apiGateways": {"door": {"listeners": LISTENERS}}, "terminatingGateway": LINKS}
        stack.configure(stack.settings | gateways | {"externalServices": external})
        stack.up()
        wait_for("answer", lambda: call(mesh, "caller", "legacy:7000") == "legacy\n", 20)
        yield stack


@pytest.fixture
def scene(cluster: LocalKubernetes, gated: Stack) -> Scene:
    return Scene.now(cluster, gated, Consul(gated.kubeconfig, NAMESPACE, gated.outputs()["managementToken"]))


def status(mesh: Consul, url: str, *options: str) -> str:
    return mesh.run("caller", *CURL, "--output", "/dev/null", "--write-out", "%{http_code}", *options, url, check=False)


def subject(mesh: Consul) -> str:
    """Return the certificate of the API gateway as text."""
    return status(mesh, f"https://{DOOR}/health", "--insecure", "--write-out", "%{certs}")


def states(consul: Consul, deployment: str) -> list[bool]:
    pods = consul.objects("pods", f"--selector=app.kubernetes.io/name={deployment}")
    return [each["status"]["containerStatuses"][0]["ready"] for each in pods]


def previewed_with(stack: Stack, listener: dict[str, Any]) -> str:
    with stack.configured(stack.settings | {"apiGateways": {"door": {"listeners": [listener]}}}):
        return stack.preview()


def test_routes_lead_by_host_and_path(gated: Stack, mesh: Consul) -> None:
    for host in ("old.test", "old.test:8080"):
        assert mesh.run("caller", *CURL, "--header", f"Host: {host}", DOOR) == "legacy\n"
    assert mesh.run("caller", *CURL, "--header", "Host: old.test", f"{DOOR}/health") == "ok\n"
    for path, code in (("ready", "200"), ("other", "404")):
        assert status(mesh, f"{DOOR}/{path}", "--header", "Host: a.old.test:80") == code
    assert {status(mesh, f"{DOOR}:{port}/health") for port in (80, 5432)} == {"200"}
    assert "has no Secret absent" in previewed_with(gated, LISTENERS[1] | {"tlsSecret": "absent"})
    assert "2 of the 2 instances of store that Envoy knows are healthy" in explained(gated, "door_gateway")
    assert "No problems" in consul_cluster(gated, "status", gated.name)


def test_the_terminating_gateway_verifies_tls_and_follows_intentions(scene: Scene, mesh: Consul) -> None:
    assert status(mesh, "secure:7000/health") == "200"
    assert "1 of the 1 instances of secure" in explained(scene.stack, "terminating_gateway")
    assert "must connect to legacy at legacy:7000" in explained(scene.stack, "mesh/caller", "legacy")
    links = LINKS | {"secure": LINKS["secure"] | {"serverName": "other.test"}}
    before, pods = scene.stack.settings, scene.consul.kubectl("get", "pods", "--selector=consul-cluster/mesh", "-oname")
    scene.update(terminatingGateway=links, intentions=before["intentions"] | {"legacy": []})
    wait_for("denial", lambda: status(mesh, "legacy:7000") == "403", 20)
    assert status(mesh, "secure:7000/health") != "200"
    assert "rejected the certificate" in explained(scene.stack, "terminating_gateway", "secure", check=False)
    scene.update(**before)
    # Each open connection answers once more by the old intention.
    wait_for("answers", lambda: status(mesh, "{legacy,secure}:7000/health?[1-5]").count("200") == 10, 40)
    assert scene.consul.kubectl("get", "pods", "--selector=consul-cluster/mesh", "-oname") == pods


def test_a_gateway_listens_at_its_loopback_and_does_not_reach_the_servers_api(scene: Scene) -> None:
    def answer(deployment: str, url: str) -> str:
        sidecar = f"--container={container_name(Naming('consul', NAMESPACE))}"
        return scene.consul.kubectl("exec", f"deployment/{deployment}", sidecar, "--", *CURL, "-k", url, check=False)

    assert answer(DEPLOYMENTS[0], "https://127.0.0.1/health").startswith("ok")
    for deployment in DEPLOYMENTS:
        assert "timed out" in answer(deployment, "https://consul-ui:8501/ui/").lower()


def test_a_broken_secret_stops_a_rollout_and_a_renewed_one_is_used(scene: Scene, mesh: Consul) -> None:
    consul, renewed = scene.consul, tls_secret("door", "renewed.test")
    assert "door.test" in subject(mesh)
    with no_call_fails(mesh, CALLED):
        apply(consul, renewed)
        wait_for("new certificate", lambda: all("renewed.test" in subject(mesh) for _ in range(8)), 150)
        apply(consul, renewed | {"stringData": renewed["stringData"] | {"tls.key": "broken"}})
        consul.kubectl("rollout", "restart", f"deployment/{DEPLOYMENTS[0]}")
        assert "timed out" in consul.kubectl(
            "rollout", "status", f"deployment/{DEPLOYMENTS[0]}", "--timeout=25s", check=False
        )
        assert sorted(states(consul, DEPLOYMENTS[0])) == [False, True, True]
        assert "-c consul-envoy" in explained(scene.stack, "door_gateway", check=False)
        apply(consul, renewed)
        gateways_replaced(scene)


def test_a_gateway_that_serves_nothing_is_not_healthy(scene: Scene) -> None:
    consul = scene.consul
    policy = ("acl", "policy", "update", "-name=consul-cluster-gateway-terminating", "-rules=-")
    rules = consul.api("acl/policy/name/consul-cluster-gateway-terminating")["Rules"]
    consul.consul(*policy, stdin="\n".join(rules.splitlines()[:2]))
    consul.kubectl("delete", "pods", f"--selector=app.kubernetes.io/name={DEPLOYMENTS[1]}")
    wait_for("registration", lambda: len(instances(consul, "terminating_gateway", "")) == 2)
    assert "does not serve" in explained(scene.stack, "terminating_gateway", check=False)
    assert f"Deployment {DEPLOYMENTS[1]}, is not ready" in consul_cluster(
        scene.stack, "status", scene.stack.name, check=False
    )
    assert (states(consul, DEPLOYMENTS[1]), instances(consul, "terminating_gateway")) == ([False, False], [])
    consul.consul(*policy, stdin=rules)
    gateways_replaced(scene)


def gateways_replaced(scene: Scene) -> None:
    scene.consul.kubectl("rollout", "restart", "deployment", *DEPLOYMENTS)
    scene.consul.kubectl("rollout", "status", "deployment", *DEPLOYMENTS, timeout=200)
    wait_for("end of the old pods", lambda: all(states(scene.consul, each) == [True, True] for each in DEPLOYMENTS))


def client_killed(scene: Scene) -> None:
    for client in sorted(client_names(3)):
        before = scene.consul.restarts("client")[client]
        killed(scene, client)
        wait_for("restart", lambda name=client, count=before: scene.consul.restarts("client")[name] > count)
        scene.consul.kubectl("wait", "--for=condition=Ready", f"pod/{client}", "--timeout=90s")
        scene.consul.wait_healthy()


def listener_and_route_added_and_removed(scene: Scene) -> None:
    before, routes = scene.stack.settings, [{"host": "new.test", "service": "legacy"}, *ROUTES]
    more = [LISTENERS[0] | {"routes": routes}, *LISTENERS[1:], LISTENERS[1] | {"port": 8443}]
    scene.update(apiGateways={"door": {"listeners": more}})
    (door,) = scene.consul.objects("deployments", f"--field-selector=metadata.name={DEPLOYMENTS[0]}")
    assert (door["status"]["replicas"], door["status"]["updatedReplicas"]) == (2, 2), "the update has not waited"
    scene.update(**before)


CHANGES: dict[str, Callable[[Scene], object]] = {
    "rollout": gateways_replaced,
    "change of routes": listener_and_route_added_and_removed,
    "each client killed": client_killed,
    "each client restarted": clients_restarted,
    "each server killed as the leader": each_killed_as_leader,
    "each server restarted": servers_restarted,
    "rotation of the tokens": rotated("tokens"),
    "rotation of the CA": rotated("ca"),
    "rotation of the mesh's CA": mesh_ca_rotated,
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.area("gateway-changes")
def test_no_call_fails(change: str, scene: Scene, mesh: Consul) -> None:
    with no_call_fails(mesh, CALLED):
        CHANGES[change](scene)
        # An Envoy that gets no updates would go on calling the old pods.
        roll_out(mesh)


def test_the_example_replaces_these_gateways(scene: Scene, mesh: Consul) -> None:
    scene.update(**settings_of("gateways.md"))
    mesh.kubectl("apply", "--filename", str(EXAMPLES / "shop.yaml"))
    public = f"consul-public-gateway.{NAMESPACE}"
    wait_for(
        "answer", lambda: mesh.run("caller", *CURL, "--header", "Host: shop.example.com", public).startswith("db-")
    )
    entries = ("api-gateway", "http-route", "tcp-route", "file-system-certificate")
    assert not [each for kind in entries for each in scene.consul.api(f"config/{kind}") if "door" in each["Name"]]
    wait_for("end of the instances", lambda: not instances(scene.consul, "door_gateway", ""), 180)
