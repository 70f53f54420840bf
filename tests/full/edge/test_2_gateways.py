"""Calls enter the mesh by an API gateway, and leave it by the terminating gateway: docs/how-to/addons/gateways.md."""

import re

from consul_cluster.addons.catalog.names import container_name
from consul_cluster.basics.naming import Naming
from tests.full.edge.gateways import DEPLOYMENT, DOOR, SEEN, VENDOR, seen
from tests.support.consul import wait_for
from tests.support.gateways import tls_secret
from tests.support.mesh import CURL, call, no_call_fails
from tests.support.services import apply
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR


def in_gateway(consul, deployment, *command):
    """Run a command in the container that has the socket of Envoy's admin interface."""
    sidecar = f"--container={container_name(Naming('consul', consul.namespace))}"
    return consul.kubectl("exec", f"deployment/{deployment}", sidecar, "--", *command, check=False)


def test_routes_lead_by_host_and_path(mesh):
    for host in ("old.test", "old.test:8080"):
        assert mesh.run("caller", *CURL, "--header", f"Host: {host}", DOOR) == "legacy\n"
    assert seen(mesh, f"{DOOR}/health", "-HHost:old.test").startswith("200 stable")
    for path, code in (("ready", "200"), ("other", "404")):
        assert seen(mesh, f"{DOOR}/{path}", "-HHost:a.old.test:80").startswith(code)


def test_a_route_opens_only_its_path(mesh):
    mesh.kubectl("scale", "deployment/http-store", "--replicas=1")
    # The store has no such file.
    wait_for("an answer of the store", lambda: seen(mesh, f"{DOOR}/open/a", "-HHost:store.test").startswith("404"))
    assert seen(mesh, f"{DOOR}/open/../health", "--path-as-is", "-HHost:store.test").startswith(("403", "404"))


def test_a_connection_passes_both_gateways_to_a_service_that_comes_later(mesh):
    mesh.kubectl("apply", "--filename", str(PROJECT_DIR / "examples" / "services"))
    mesh.kubectl("rollout", "status", "deployment/cart")
    wait_for("answer", lambda: call(mesh, "caller", f"{DOOR}:5432").startswith("cart-"))


def test_an_https_api_gets_its_own_host(stack, mesh):
    assert seen(mesh, "billing").startswith(f"200 vendor :authority={VENDOR}")
    assert "must connect to billing at billing" in explained(stack, f"{mesh.namespace}/caller", "billing")
    assert "1 of the 1 instances of billing" in explained(stack, "terminating_gateway")


def test_a_gateway_listens_at_its_loopback_and_does_not_reach_the_servers_api(consul, mesh):
    assert in_gateway(consul, DEPLOYMENT, *CURL, *SEEN, "https://127.0.0.1").startswith("200 stable")
    for deployment in (DEPLOYMENT, "consul-terminating-gateway"):
        assert "timed out" in in_gateway(consul, deployment, *CURL, "-k", "https://consul-ui:8501/ui/").lower()


def test_the_memory_limit_sets_the_limit_of_connections(consul, mesh):
    def limits():
        clusters = in_gateway(consul, DEPLOYMENT, *CURL, "--unix-socket", "admin.sock", "envoy/clusters")
        return set(re.findall(r"web\.default\.\S+::default_priority::(max_connections|max_requests)::(\d+)", clusters))

    wait_for("10 for each of 512 MiB", lambda: limits() == {("max_connections", "5120"), ("max_requests", "5120")})


def test_a_renewed_secret_is_used(consul, mesh):
    def certificate():
        return seen(mesh, f"https://{DOOR}", "--write-out", "%{certs}")

    assert "door.test" in certificate()
    with no_call_fails(mesh, {80: DOOR, 443: f"https://{DOOR}", 7000: "legacy"}):
        apply(consul, tls_secret("door", "renewed.test"))
        # The kubelet refreshes a pod's Secrets about once a minute, or when the pod changes.
        consul.kubectl("annotate", "pods", f"--selector=app.kubernetes.io/name={DEPLOYMENT}", "example.com/renewed=1")
        wait_for("new certificate", lambda: "renewed.test" in certificate(), 150)
