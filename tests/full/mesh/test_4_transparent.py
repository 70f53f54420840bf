"""A transparent proxy: docs/how-to/addons/transparent-proxy.md."""

import re
from collections import Counter

import pytest

from consul_cluster.addons.mesh.names import REDIRECT
from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import CURL, allowing, call, entries_of, example, one_of, rules, service_of, start
from tests.support.pods import IDLE, running
from tests.support.services import apply
from tests.support.sites import explained, http_probe, site
from tools.toolchain.parts import CONSUL_NFT_IMAGE

FRONT = "deployment/front"


def version(name):
    made = site(name, account="api", mesh="true", port="http", meta=f"color={name}")
    made["metadata"]["labels"] = {"app": "api", "color": name}
    return made


def named(name, app, port=8080, **spec):
    made = service_of(app, port)
    return made | {"metadata": {"name": name}, "spec": made["spec"] | spec}


@pytest.fixture(scope="module", autouse=True)
def pods(books):
    start(
        books,
        *example("transparent-proxy/one-port.yaml"),
        *map(account, ("api", "shopper", "outside")),
        rules("shopper", allowing("api", "shopper"), allowing("api-preview", "shopper")),
        application("shopper", IDLE, mesh="transparent"),
        *map(version, ("blue", "green")),
        named("api", "api", selector={"color": "blue"}),
        site("outside"),
        service_of("outside"),
    )
    wait_for("answer", lambda: call(books, FRONT, "127.0.0.1:9080").startswith("back-"))


def test_the_image_that_redirects_has_only_nft(consul, books):
    images = {each["name"]: each["image"] for each in one_of(books, "front")["spec"]["initContainers"]}
    assert images[REDIRECT] == CONSUL_NFT_IMAGE
    programs = "for name in iptables ip6tables nft; do command -v $name; done"
    assert consul.run("consul-0", "sh", "-c", programs) == "/usr/sbin/nft\n"


def test_only_a_pod_with_an_intention_reaches_the_service(stack, books):
    assert call(books, "shopper", "back:9080").startswith(("curl: (28)", "curl: (52)", "curl: (56)"))
    assert "no intention allows shopper" in explained(stack, "books/shopper", "back", check=False)


def test_probes_dns_and_calls_out_of_the_mesh_work_from_the_start(books):
    probed = site("probed", http_probe("/ready"), "front", mesh="Transparent, web:5000", port="http")
    # Without the label of the Deployment, `kubectl exec deployment/front` cannot choose this pod.
    probed["metadata"]["labels"] = {"app": "probed"}
    first = {"name": "first", "command": [*CURL, "back.books.svc.cluster.local:9080"]}
    probed["spec"]["initContainers"] = [application("first")["spec"]["containers"][0] | first]
    # The sidecars have this user too.
    probed["spec"]["securityContext"]["runAsUser"] = 10100
    probed["spec"]["restartPolicy"] = "Never"
    start(books, probed)
    assert books.kubectl("logs", "probed", "--container=first").startswith("back-")
    assert call(books, "probed", "outside") == "outside\n"
    assert books.run("probed", *CURL, "--insecure", "https://kubernetes.default/livez") == "ok"


def test_a_cluster_ip_follows_its_service(books):
    with running(books, named("alias", "back", 9080)):
        wait_for("answer of the mesh", lambda: call(books, FRONT, "alias").startswith("back-"))
        address = books.kubectl("get", "service/alias", "--output=jsonpath={.spec.clusterIP}")
    with running(books, named("alias", "outside", clusterIP=address)):
        wait_for("answer from outside", lambda: call(books, FRONT, address) == "outside\n")


def test_a_teams_rules_switch_from_blue_to_green(stack, books):
    def answers(host="api", count=20):
        calls = f'for _ in $(seq {count}); do "$@" 2>&1; done; true'
        return Counter(books.run("shopper", "sh", "-c", calls, "sh", *CURL, host).splitlines())

    def wait_for_pod(name, host="api"):
        wait_for("first answer", lambda: call(books, "shopper", host).strip() == name)
        wait_for(f"answers of {name}", lambda: answers(host).keys() == {name})

    def wait_for_event(kind, text):
        selector = f"--field-selector=involvedObject.name=api,reason=TransparentCalls,type={kind}"
        wait_for(text, lambda: any(text in each["message"] for each in books.objects("events", selector)))

    wait_for_event("Warning", "the mesh cannot follow the selector")
    assert call(books, "shopper", "api").startswith("curl: (")
    assert re.search("FAIL.*cannot follow the selector", explained(stack, "books/service/api", check=False))
    live, preview = entries_of("transparent-proxy.md")
    services = named("api", "api"), named("api-preview", "api", selector={"color": "green"})
    apply(books, rules("colors", live, preview), *services)
    wait_for_pod("blue")
    wait_for_pod("green", host="api-preview")
    wait_for_event("Normal", "Transparent traffic follows")
    assert "routes to api-preview" in explained(stack, "books/shopper", "api-preview:80")
    apply(books, rules("colors", live | {"DefaultSubset": "green"}, preview))
    assert answers(count=200).keys() <= {"blue", "green"}
    wait_for_pod("green")


def test_a_rollout_of_a_single_pod_drops_no_call(books):
    old = one_of(books, "back")["metadata"]["name"]
    books.kubectl("rollout", "restart", "deployment/back")

    def has_ended():
        answers = books.run(FRONT, *CURL, "--fail-early", "--rate", "10/s", "back:9080/[1-30]").split()
        assert len(answers) == 30
        return not books.kubectl("get", "pod", old, "--ignore-not-found")

    assert any(has_ended() for _ in range(40))
