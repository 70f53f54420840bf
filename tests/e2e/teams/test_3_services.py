"""Services that Consul cannot follow, and the recipes for them: docs/how-to/addons/transparent-proxy.md."""

import json
import re
from collections import Counter

import pytest

from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import CURL, allowing, call, entries_of, rules, service_of
from tests.support.pods import IDLE, running
from tests.support.sites import explained, site
from tests.support.stack import PROJECT_DIR

PAGE = (PROJECT_DIR / "docs/how-to/addons/transparent-proxy.md").read_text()
NAMES = ("api", "api-preview", "stable", "canary")
REPORTED_SECONDS = 15


@pytest.fixture(scope="module", autouse=True)
def caller(books):
    intentions = rules("shopper", *(allowing(name, "shopper") for name in NAMES))
    with running(
        books, intentions, *map(account, (*NAMES, "shopper")), application("shopper", IDLE, mesh="transparent")
    ):
        yield


def version(name, service="api", **annotations):
    made = site(name, account=service, mesh="true", port="http", meta=f"color={name}", **annotations)
    made["metadata"]["labels"] = {"app": "api", "color": name}
    return made


def named(name, **spec):
    made = service_of("api")
    return made | {"metadata": {"name": name}, "spec": made["spec"] | spec}


def http(name):
    return {"Kind": "service-defaults", "Name": name, "Protocol": "http"}


def apply(books, *objects):
    books.kubectl("apply", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def answers(books, host="api", count=20):
    calls = f'for _ in $(seq {count}); do "$@" 2>&1; done; true'
    return Counter(books.run("shopper", "sh", "-c", calls, "sh", *CURL, host).splitlines())


def wait_for_pods(books, *pods, host="api"):
    wait_for("first answer", lambda: call(books, "shopper", host).strip() in pods, 30)
    wait_for(f"answers of {pods}", lambda: answers(books, host).keys() == {*pods}, 30)


def wait_for_event(books, kind, text):
    def events():
        uid = books.kubectl("get", "service/api", "--output=jsonpath={.metadata.uid}")
        return books.objects("events", f"--field-selector=involvedObject.uid={uid},reason=TransparentCalls")

    wait_for(text, lambda: any(each["type"] == kind and text in each["message"] for each in events()), REPORTED_SECONDS)


def failure(stack, *arguments):
    said = explained(stack, *arguments, check=False)
    (line,) = re.findall("^FAIL.*", said, re.MULTILINE)
    return line


def test_blue_and_green(stack, books):
    live, preview = entries_of("transparent-proxy.md")
    with running(books, version("blue"), version("green"), named("api", selector={"color": "blue"})):
        wait_for_event(books, "Warning", "pods that the Service does not select")
        for question in (["books/shopper", "api"], ["books/service/api"]):
            assert "does not select" in failure(stack, *question)
        with running(
            books, rules("colors", live, preview), named("api"), named("api-preview", selector={"color": "green"})
        ):
            wait_for_pods(books, "blue")
            wait_for_pods(books, "green", host="api-preview")
            wait_for_event(books, "Normal", "Transparent traffic follows")
            assert "routes to api-preview" in explained(stack, "books/shopper", "api-preview:80")
            apply(books, rules("colors", live | {"DefaultSubset": "green"}, preview))
            assert answers(books, count=200).keys() <= {"blue", "green"}
            wait_for_pods(books, "green")


def test_a_canary_with_its_own_account(stack, books):
    splitter = json.loads(re.findall("```json(.*?)```", PAGE, re.DOTALL)[0])
    with running(books, version("stable", "stable"), named("api")):
        wait_for_pods(books, "stable")
        with running(books, version("canary", "canary")):
            wait_for_event(books, "Warning", "none to the pods of canary")
            assert answers(books) == {"stable": 20}
            assert "none to the pods of canary" in failure(stack, "books/shopper", "api")
            with running(books, rules("split", *map(http, ("api", "stable", "canary")), splitter)):
                wait_for("answers of both", lambda: answers(books, count=60).keys() == {"stable", "canary"}, 45)
                wait_for_event(books, "Normal", "Transparent traffic follows")
            books.kubectl("delete", "pod/stable", "--wait=false")
            wait_for_pods(books, "canary")


def test_an_open_port_needs_a_service_of_its_own(stack, books):
    two = version("blue", **{"open-ports": "9090"})
    first = two["spec"]["containers"][0]
    first["command"][2] = f"echo admin >/tmp/index.html; httpd -p 9090 -h /tmp; {first['command'][2]}"
    ports = [{"name": "http", "port": 80, "targetPort": 8080}, {"name": "admin", "port": 9090}]
    with running(books, two, named("api", ports=ports), named("admin", ports=ports[1:])):
        wait_for_event(books, "Warning", "Move the port 9090 to a Service of its own")
        assert "reach the pods' port 8080, not 9090" in failure(stack, "books/shopper", "api:9090")
        assert "routes to api" in explained(stack, "books/shopper", "api:80")
        assert call(books, "shopper", "admin:9090") == "admin\n"
        assert "open ports [9090]" in explained(stack, "books/shopper", "admin:9090")
        assert "the pods' addresses" in failure(stack, "books/shopper", "api.service.consul:8080")


def test_session_affinity_by_a_resolver(books):
    balancer = {"Policy": "maglev", "HashPolicies": [{"SourceIP": True}]}
    with running(books, version("blue"), version("green"), named("api", sessionAffinity="ClientIP")):
        wait_for_event(books, "Warning", "Despite sessionAffinity = ClientIP")
        wait_for_pods(books, "blue", "green")
        with running(
            books, rules("sticky", http("api"), {"Kind": "service-resolver", "Name": "api", "LoadBalancer": balancer})
        ):
            wait_for("one pod", lambda: answers(books) in ({"blue": 20}, {"green": 20}), 30)
            wait_for_event(books, "Normal", "Transparent traffic follows")


def test_an_alias_and_endpoints_by_hand_lead_into_the_mesh(mesh, books):
    alias = named("alias", type="ExternalName", externalName="api.books.svc.cluster.local", selector=None)
    with running(books, version("stable", "stable"), version("canary", "canary"), named("api", selector=None)):
        for pod in ("stable", "canary"):
            address = books.kubectl("get", "pod", pod, "--output=jsonpath={.status.podIP}")
            by_hand = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4"}
            by_hand["metadata"] = {"name": "api", "labels": {"kubernetes.io/service-name": "api"}}
            by_hand |= {"ports": [{"port": 8080}], "endpoints": [{"addresses": [address]}]}
            with running(books, by_hand), running(mesh, alias):
                wait_for_pods(books, pod)
                wait_for_pods(books, pod, host="alias.mesh")


def test_an_option_without_an_effect_is_reported(stack, books):
    direct = {"Kind": "service-defaults", "Name": "api", "TransparentProxy": {"DialedDirectly": True}}
    with running(books, rules("direct", direct), version("blue"), named("api")):
        wait_for_pods(books, "blue")
        for question in (["books/shopper", "api"], ["books/configmap/direct"]):
            assert "DialedDirectly has no effect" in failure(stack, *question)


def test_an_init_container_waits_for_an_answer(books):
    def job():
        return books.objects("pods", "--field-selector=metadata.name=report")[0]["status"]

    (wait,) = re.findall("^until curl.*done", PAGE, re.MULTILINE)
    report = application("shopper", [*CURL, "--fail", "db"], mesh="transparent")
    report["metadata"]["name"], report["spec"]["restartPolicy"] = "report", "Never"
    report["spec"]["initContainers"] = [
        report["spec"]["containers"][0] | {"name": "wait", "command": ["sh", "-c", wait]}
    ]
    with running(books, named("db")):
        apply(books, report)
        try:
            wait_for(
                "attempts",
                lambda: books.kubectl("logs", "report", "--container=wait", check=False).count("curl: (") > 2,
            )
            assert job()["phase"] == "Pending"
            with running(books, version("blue")):
                wait_for("end of the pod", lambda: job()["phase"] == "Succeeded", 60)
        finally:
            books.kubectl("delete", "pod/report")
