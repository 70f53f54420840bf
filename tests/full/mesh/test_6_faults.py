"""No call in the mesh fails during a fault: docs/reference/faults.md.

An Envoy that gets no more updates would go on calling old pods. So the rollout in the last test checks each fault.
"""

import time
from contextlib import ExitStack

import pytest

from tests.support.applications import account, application
from tests.support.consul import server_names, wait_for
from tests.support.faults import Scene
from tests.support.mesh import (
    STORES,
    call,
    example,
    healthy_proxies,
    no_call_fails,
    roll_out,
    running_stores,
    service_of,
    start,
    wait_for_answers,
)
from tests.support.mesh_changes import callers_server, each_killed_as_leader
from tests.support.pods import IDLE, running
from tests.support.services import apply
from tests.support.sites import site
from tools.devcluster import faults


@pytest.fixture(scope="module", autouse=True)
def pods(mesh, books):
    transparent = example("transparent-proxy/one-port.yaml")
    others = [
        *map(account, ("caller", "echo", "holder", "plain")),
        application("caller", IDLE, mesh=",".join(f"{name}:{port}" for port, name in STORES.items())),
        application("echo", ["sh", "-c", "trap exit TERM; nc -ll -p 8080 -e cat & wait"], port="8080", mesh="true"),
        application("holder", IDLE, mesh="echo:5432"),
        site("plain", port="http"),
    ]
    apply(books, *transparent)
    apply(mesh, *others)
    with running_stores(mesh):
        # This also shows that a pod with added sidecars can be applied again.
        start(mesh, *others)
        start(books, *transparent)
        wait_for_answers(mesh)
        yield


@pytest.fixture
def lookup(stack):
    """Return the command that looks up the name of the service `plain`."""
    address = stack.outputs()["dnsAddress"].removesuffix(":53")
    return f"nslookup -type=a plain.service.consul. {address}"


def wait_for_stores(consul):
    wait_for("two of each store", lambda: all(len(healthy_proxies(consul, store)) == 2 for store in STORES.values()))


def test_new_cluster_ips_drop_no_call_of_other_pods(consul, mesh, books):
    def hashes():
        return [entry["Meta"]["cluster-ips"] for entry in consul.api("config/proxy-defaults")]

    with no_call_fails(mesh):
        # The ACL Job does this too.
        consul.consul("config", "delete", "-kind=proxy-defaults", "-name=global")
        before = wait_for("entry", hashes)
        with running(mesh, service_of("store")):
            wait_for("new hash", lambda: hashes() != before)
    assert call(books, "deployment/front", "back:9080").startswith("back-")
    books.kubectl("delete", "deployments", "--all")


def test_a_killed_envoy_comes_back(cluster, mesh, consul):
    def status(pod):
        (found,) = mesh.objects("pods", f"--field-selector=metadata.name={pod}")
        return next(each for each in found["status"]["initContainerStatuses"] if each["name"] == "consul-envoy")

    before = {pod: status(pod)["restartCount"] for pod in ("caller", healthy_proxies(consul, "store")[0])}
    for pod in before:
        faults.kill(cluster, mesh.namespace, pod, "consul-envoy")
    for pod in before:
        wait_for("restart", lambda pod=pod: (after := status(pod))["restartCount"] > before[pod] and after["ready"])
        mesh.kubectl("wait", "--for=condition=Ready", f"pod/{pod}")
    wait_for_stores(consul)
    wait_for_answers(mesh)


def test_calls_go_on_and_names_resolve_while_all_servers_are_frozen(cluster, mesh, consul, lookup):
    resolves = f"timeout 2 {lookup} | grep -q ^Name"
    wait_for("name", lambda: mesh.run("plain", "sh", "-c", f"{resolves} && echo found"))
    with no_call_fails(mesh), ExitStack() as thaw:
        for server in server_names(3):
            faults.freeze(cluster, consul.namespace, server)
            thaw.callback(faults.thaw, cluster, consul.namespace, server)
        # Longer than the clients trust a token, and than gossip needs to find the servers dead.
        lookups = f"for second in $(seq 45); do {resolves} || echo $second; sleep 1; done"
        assert mesh.run("plain", "sh", "-c", lookups) == ""
        thaw.close()
        consul.wait_healthy(seconds=180)
    mesh.kubectl("delete", "pod", "plain", "--wait=false")


def test_calls_and_an_open_connection_outlast_each_killed_leader(cluster, stack, mesh, consul):
    """An Envoy gets a new certificate when its server restarts."""

    def answers():
        return int(mesh.run("holder", "sh", "-c", "grep -c ping /tmp/answers"))

    mesh.run("holder", "sh", "-c", "(while echo ping; do sleep 0.2; done | nc 127.0.0.1 5432) >/tmp/answers 2>&1 &")
    wait_for("first answer", answers)
    with no_call_fails(mesh):
        each_killed_as_leader(Scene.now(cluster, stack, consul))
    before = answers()
    wait_for("more answers", lambda: answers() > before + 10)


def test_a_name_that_has_outlasted_the_outage_ends_with_its_pod(mesh, lookup):
    wait_for("end of the name", lambda: "NXDOMAIN" in mesh.run("caller", *lookup.split(), check=False), 180)


def test_a_rollout_drops_no_call_30_s_after_the_callers_server_has_frozen(cluster, mesh, consul):
    server = callers_server(consul)
    with no_call_fails(mesh):
        faults.freeze(cluster, consul.namespace, server)
        try:
            time.sleep(30)
            roll_out(mesh)
        finally:
            # The liveness probe may have ended the container.
            consul.kubectl("delete", "pod", server, "--grace-period=1")
