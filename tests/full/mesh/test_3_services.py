"""A Service that Consul cannot follow, and the recipe for it: docs/how-to/addons/transparent-proxy.md."""

import json
import re
from collections import Counter

import pytest

from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import CURL, allowing, call, entries_of, rules, service_of
from tests.support.pods import IDLE, running
from tests.support.sites import explained, site

NAMES = ("api", "api-preview")
REPORTED_SECONDS = 15


@pytest.fixture(scope="module", autouse=True)
def caller(books):
    intentions = rules("shopper", *(allowing(name, "shopper") for name in NAMES))
    with running(
        books, intentions, *map(account, (*NAMES, "shopper")), application("shopper", IDLE, mesh="transparent")
    ):
        yield


def version(name):
    made = site(name, account="api", mesh="true", port="http", meta=f"color={name}")
    made["metadata"]["labels"] = {"app": "api", "color": name}
    return made


def named(name, **spec):
    made = service_of("api")
    return made | {"metadata": {"name": name}, "spec": made["spec"] | spec}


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
