"""Calls enter the mesh by an API gateway, and leave it by the terminating gateway: docs/how-to/addons/gateways.md."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from consul_cluster.addons.catalog.names import container_name
from consul_cluster.basics.naming import Naming
from tests.support.applications import account, application
from tests.support.consul import Consul, wait_for
from tests.support.faults import Scene
from tests.support.gateways import tls_secret
from tests.support.mesh import (
    CURL,
    call,
    no_call_fails,
    prepare,
    roll_out,
    running_stores,
    with_mesh,
)
from tests.support.mesh_changes import (
    rotated,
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


def test_a_renewed_secret_is_used(scene: Scene, mesh: Consul) -> None:
    consul, renewed = scene.consul, tls_secret("door", "renewed.test")
    assert "door.test" in subject(mesh)
    with no_call_fails(mesh, CALLED):
        apply(consul, renewed)
        wait_for("new certificate", lambda: all("renewed.test" in subject(mesh) for _ in range(8)), 150)


def gateways_replaced(scene: Scene) -> None:
    scene.consul.kubectl("rollout", "restart", "deployment", *DEPLOYMENTS)
    scene.consul.kubectl("rollout", "status", "deployment", *DEPLOYMENTS, timeout=200)
    wait_for("end of the old pods", lambda: all(states(scene.consul, each) == [True, True] for each in DEPLOYMENTS))


CHANGES: dict[str, Callable[[Scene], object]] = {
    "rollout": gateways_replaced,
    "rotation of the tokens": rotated("tokens"),
    "rotation of the CA": rotated("ca"),
}


@pytest.mark.parametrize("change", CHANGES)
def test_no_call_fails(change: str, scene: Scene, mesh: Consul) -> None:
    with no_call_fails(mesh, CALLED):
        CHANGES[change](scene)
        # An Envoy that gets no updates would go on calling the old pods.
        roll_out(mesh)
