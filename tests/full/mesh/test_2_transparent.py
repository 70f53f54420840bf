"""A transparent proxy: docs/how-to/addons/transparent-proxy.md."""

import pytest

from consul_cluster.addons.mesh.names import REDIRECT
from tests.support.applications import account, application, tried, workload
from tests.support.consul import wait_for
from tests.support.mesh import (
    CURL,
    allowing,
    call,
    caller_and_stores,
    no_call_fails,
    one_of,
    rules,
    running_example,
    service_of,
    wait_for_answers,
)
from tests.support.pods import IDLE, running
from tests.support.sites import explained, http_probe, site
from tools.toolchain.parts import CONSUL_NFT_IMAGE

FRONT = "deployment/front"


@pytest.fixture(scope="module", autouse=True)
def example(books):
    with running_example(books, "transparent-proxy"):
        wait_for("answer", lambda: call(books, FRONT, "127.0.0.1:9080").startswith("back-"))
        yield


def explain_front(stack, books, upstream, **options):
    return explained(stack, f"books/{one_of(books, 'front')['metadata']['name']}", upstream, **options)


def test_the_image_that_redirects_has_only_nft(consul, books):
    images = {each["name"]: each["image"] for each in one_of(books, "front")["spec"]["initContainers"]}
    assert images[REDIRECT] == CONSUL_NFT_IMAGE
    programs = "for name in iptables ip6tables nft; do command -v $name; done"
    assert consul.run("consul-0", "sh", "-c", programs) == "/usr/sbin/nft\n"


def test_only_a_pod_with_an_intention_reaches_the_service(stack, books):
    assert "Envoy sends connections for the cluster IP" in explain_front(stack, books, "back")
    with running(books, account("thief"), application("thief", IDLE, mesh="transparent")):
        assert call(books, "thief", "back:9080").startswith(("curl: (28)", "curl: (52)", "curl: (56)"))
        assert "no intention allows thief" in explained(stack, "books/thief", "back", check=False)


def test_probes_dns_and_calls_out_of_the_mesh_work_from_the_start(books):
    probed = site("probed", http_probe("/ready"), "front", mesh="Transparent, web:5000", port="http")
    first = {"name": "first", "command": [*CURL, "back.books.svc.cluster.local:9080"]}
    probed["spec"]["initContainers"] = [application("first")["spec"]["containers"][0] | first]
    # The sidecars have this user too.
    probed["spec"]["securityContext"]["runAsUser"] = 10100
    probed["spec"]["restartPolicy"] = "Never"
    with running(books, probed, account("outside"), site("outside"), service_of("outside")):
        assert books.kubectl("logs", "probed", "--container=first").startswith("back-")
        assert call(books, "probed", "outside") == "outside\n"
        assert books.run("probed", *CURL, "--insecure", "https://kubernetes.default/livez") == "ok"


def test_a_cluster_ip_follows_its_service(books):
    def lead_to(app, port, **spec):
        made = service_of(app, port)
        return running(books, made | {"metadata": {"name": "alias"}, "spec": made["spec"] | spec})

    with lead_to("back", 9080):
        wait_for("answer of the mesh", lambda: call(books, FRONT, "alias").startswith("back-"), 15)
        address = books.kubectl("get", "service/alias", "--output=jsonpath={.spec.clusterIP}")
    with running(books, account("outside"), site("outside")), lead_to("outside", 8080, clusterIP=address):
        wait_for("answer from outside", lambda: call(books, FRONT, address) == "outside\n", 15)


def test_a_service_without_pods_leads_to_its_resolver(stack, books):
    redirect = {"Kind": "service-resolver", "Name": "either", "Redirect": {"Service": "back"}}
    with running(books, rules("either", redirect, allowing("either", "front"))):
        assert "no Service with a cluster IP" in explain_front(stack, books, "either", check=False)
        with running(books, service_of("either")):
            wait_for("answer", lambda: call(books, FRONT, "either").startswith("back-"))


def test_new_cluster_ips_drop_no_call_of_other_pods(consul, mesh, books):
    def hashes():
        return [entry["Meta"]["cluster-ips"] for entry in consul.api("config/proxy-defaults")]

    with caller_and_stores(mesh, replicas=1):
        wait_for_answers(mesh)
        with no_call_fails(mesh):
            # The ACL Job does this too.
            consul.consul("config", "delete", "-kind=proxy-defaults", "-name=global")
            before = wait_for("entry", hashes)
            with running(mesh, service_of("store")):
                wait_for("new hash", lambda: hashes() != before)
    assert call(books, FRONT, "back:9080").startswith("back-")


def test_a_rollout_drops_no_call(books):
    old = one_of(books, "back")["metadata"]["name"]
    books.kubectl("rollout", "restart", "deployment/back")

    def has_ended():
        answers = books.run(FRONT, *CURL, "--fail-early", "--rate", "10/s", "back:9080/[1-30]").split()
        assert len(answers) == 30
        return not books.kubectl("get", "pod", old, "--ignore-not-found")

    assert any(has_ended() for _ in range(40))


def test_messages_name_the_privilege_and_this_way(mesh, books):
    def said(namespace, **annotations):
        return tried(namespace, workload("Deployment", application("front", **annotations)))

    assert "write consul-cluster/mesh: transparent" in said(mesh, mesh="true", port="9080", upstreams="back:9080")
    assert "Pod Security will refuse the pods" in said(mesh, mesh="transparent")
    assert "Warning" not in said(books, mesh="transparent")
    assert "Envoy needs the port 15001" in said(books, mesh="transparent", port="15001")
