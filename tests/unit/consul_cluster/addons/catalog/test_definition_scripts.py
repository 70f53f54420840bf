"""The programs that turn a pod's annotations into a service definition."""

import json
import re
import subprocess
from typing import Any
from urllib.parse import unquote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.addons.catalog.sidecar import sidecar_command
from consul_cluster.addons.syncs.program.annotations import items
from tests.support.annotation_cases import MESH_CASES, META_CASES, PORT_CASES, TAG_CASES, UPSTREAM_CASES, MeshCase
from tests.support.image import image_command
from tests.support.registrations import registrations

POD = {"SERVICE": "web", "POD_IP": "10.0.0.1", "POD_NAME": "a", "POD_NAMESPACE": "b", "PORT": "80"}

NAMES = st.text("abc-0", min_size=1)
TEXTS = st.text("a1 =,\\\"'`$%&{}ü€", min_size=1).map(str.strip).filter(bool)
SEPARATORS = st.sampled_from([",", " , ", "\n", "\r\n", "\n\n  "])


def definition(**environment: str) -> dict[str, Any]:
    *_, annotations, program = sidecar_command()
    named = {"id": "web-1", "status": "passing", "maintenance": ""}
    options = [word for name, value in named.items() for word in ("--arg", name, value)]
    jq, variables = image_command("jq"), POD | environment
    pod = subprocess.check_output([*jq, "--argjson", "interval", "2", "--null-input", annotations], env=variables)
    return json.loads(subprocess.check_output([*jq, *options, program], input=pod, env=variables))


@given(st.lists(TEXTS), st.dictionaries(NAMES, TEXTS), SEPARATORS)
def test_tags_and_metadata_arrive_as_written(tags: list[str], meta: dict[str, str], separator: str) -> None:
    if "," in "".join([*tags, *meta.values()]):
        separator = "\n"
    pairs = [f"{key} = {value}" for key, value in meta.items()]
    found = definition(TAGS=separator.join(["", *tags, ""]), META=separator.join(["", *pairs, ""]))
    assert (found["Tags"], found["Meta"]) == (tags, meta | {"pod-name": "a", "k8s-namespace": "b"})


@given(st.text("a, \t\r\n"))
def test_a_pods_tags_are_read_like_those_of_a_service(text: str) -> None:
    assert definition(TAGS=text)["Tags"] == items(text)


@pytest.mark.parametrize(("text", "tags"), TAG_CASES)
def test_tags(text: str, tags: list[str]) -> None:
    assert definition(TAGS=text)["Tags"] == tags


@pytest.mark.parametrize(("text", "meta"), META_CASES)
def test_metadata(text: str, meta: dict[str, str]) -> None:
    assert definition(META=text)["Meta"] == meta | {"pod-name": "a", "k8s-namespace": "b"}


@pytest.mark.parametrize(("text", "ports"), PORT_CASES)
def test_ports(text: str, ports: list[int]) -> None:
    found = definition(PORT=text)
    assert [port["Port"] for port in found.get("Ports", [found])] == ports


@given(st.dictionaries(NAMES, st.integers(1, 65535), min_size=1), SEPARATORS | st.just(",\n"))
def test_the_first_port_is_the_default(ports: dict[str, int], separator: str) -> None:
    found = definition(PORT=separator.join(f"{name}={port}" for name, port in ports.items()))
    first, *others = ({"Name": name, "Port": port} for name, port in ports.items())
    assert found["Ports"] == [first | {"Default": True}, *others]
    assert found["Checks"][0]["TCP"] == f"10.0.0.1:{first['Port']}"


@pytest.mark.parametrize(("address", "host"), [("10.0.0.1", "10.0.0.1"), ("fd00::1", "[fd00::1]")])
@pytest.mark.parametrize(
    ("check", "kind", "target"),
    [
        ("", "TCP", "{}:80"),
        ("tcp:81", "TCP", "{}:81"),
        ("http", "HTTP", "http://{}:80"),
        (" /a:b?c=d\n", "HTTP", "http://{}:80/a:b?c=d"),
        (":81/", "HTTP", "http://{}:81/"),
        ("https:443/a", "HTTP", "https://{}:443/a"),
        ("gRPC", "GRPC", "{}:80"),
        ("grpc:81/shop.Cart", "GRPC", "{}:81/shop.Cart"),
    ],
)
def test_checks(address: str, host: str, check: str, kind: str, target: str) -> None:
    found = definition(CHECK=check, POD_IP=address)["Checks"][0]
    assert {key: found[key] for key in found.keys() & {"TCP", "HTTP", "GRPC"}} == {kind: target.format(host)}


def checks(*containers: dict[str, Any], **environment: str) -> list[dict[str, Any]]:
    """Return the checks of the application in a pod with these containers."""
    return definition(CONTAINERS=json.dumps(containers), **environment)["Checks"][:-1]


def container(name: str = "web", **probe: Any) -> dict[str, Any]:
    ports = [{"name": "http", "containerPort": 80}, {"name": "admin", "containerPort": 81}]
    return {"name": name, "ports": ports} | ({"readinessProbe": probe} if probe else {})


def targets(found: list[dict[str, Any]]) -> list[str]:
    return [each.get("HTTP") or each.get("GRPC") or f"tcp {each['TCP']}" for each in found]


def test_without_a_check_each_probe_counts() -> None:
    headers = [{"name": "host", "value": "shop.test"}, {"name": "A", "value": "1"}, {"name": "A", "value": "2"}]
    web = container(
        httpGet={"path": "up", "port": "admin", "scheme": "HTTPS", "httpHeaders": headers}, timeoutSeconds=5
    )
    others = [container(grpc={"port": 82, "service": "a.B"}), container(tcpSocket={"port": "83"})]
    found = checks(web, *others)
    assert targets(found) == ["tcp 10.0.0.1:80", "https://10.0.0.1:81/up", "10.0.0.1:82/a.B", "tcp 10.0.0.1:83"]
    assert (found[1]["Header"], found[1]["Timeout"]) == ({"Host": ["shop.test"], "A": ["1", "2"]}, "5s")
    assert len({each["CheckID"] for each in found}) == 4


@pytest.mark.parametrize(
    ("path", "sent"),
    [
        ("/a b/ü{1}", "/a%20b/%C3%BC%7B1%7D"),
        ("/a%20b?c=100%&d=/#e", "/a%20b?c=100%&d=/"),
        ("/a#b%", "/a%23b%25"),
        ("/100%/a b?c", "/100%25/a%20b%3Fc"),
    ],
)
def test_a_path_is_sent_as_the_kubelet_sends_it(path: str, sent: str) -> None:
    assert checks(container(httpGet={"port": 80, "path": path}))[1]["HTTP"] == f"http://10.0.0.1:80{sent}"


@given(st.text(st.characters(codec="utf-8", exclude_characters="%?#")))
def test_the_application_gets_the_path_of_the_probe(name: str) -> None:
    url = checks(container(httpGet={"port": 80, "path": f"/{name}"}))[1]["HTTP"]
    assert re.fullmatch("[!-~]+", url)
    assert unquote(url) == f"http://10.0.0.1:80/{name}"


@pytest.mark.parametrize("probe", [{"exec": {"command": ["true"]}}, {"httpGet": {"port": 80, "host": "db"}}])
def test_a_probe_that_consul_cannot_run_leaves_the_connection(probe: dict[str, Any]) -> None:
    assert targets(checks(container(**probe))) == ["tcp 10.0.0.1:80"]


@given(st.integers(1, 9), st.integers(1, 60), st.integers(1, 9))
def test_a_check_tolerates_as_many_failures_as_its_probe_but_no_longer(most: int, period: int, timeout: int) -> None:
    probe = container(httpGet={"port": 80}, failureThreshold=most, periodSeconds=period, timeoutSeconds=timeout)
    failures = checks(probe)[1]["FailuresBeforeCritical"]
    assert failures == most or most < failures <= 1 + (most - 1) * period / (2 + timeout)


@pytest.mark.parametrize(
    ("check", "expected", "timeout"),
    [
        ("/up", ["https://10.0.0.1:81/up", "tcp 10.0.0.1:81"], "5s"),
        ("http:admin/up", ["http://10.0.0.1:81/up", "tcp 10.0.0.1:81"], "5s"),
        (":http/up", ["http://10.0.0.1:80/up"], "2s"),
        ("/other", ["http://10.0.0.1:80/other"], "2s"),
        ("tcp", ["tcp 10.0.0.1:80"], "2s"),
    ],
)
def test_a_check_with_the_path_of_a_probe_takes_the_rest_from_it(check: str, expected: list[str], timeout: str) -> None:
    found = checks(container(httpGet={"path": "/up", "port": 81, "scheme": "HTTPS"}, timeoutSeconds=5), CHECK=check)
    assert (targets(found), found[0]["Timeout"]) == (expected, timeout)


def test_ports_by_name() -> None:
    containers = json.dumps([{"name": "first"}, container()])
    assert definition(CONTAINERS=containers, PORT=" admin\n")["Port"] == 81
    found = definition(CONTAINERS=containers, PORT="admin, own=82, http")["Ports"]
    assert [(each["Name"], each["Port"]) for each in found] == [("admin", 81), ("own", 82), ("http", 80)]


def upstreams_of(**environment: str) -> list[tuple[str, str, int]]:
    found = registrations(**environment)[-1]["Service"]["Proxy"]["Upstreams"]
    return [(each["DestinationName"], each["LocalBindAddress"], each["LocalBindPort"]) for each in found]


@given(st.dictionaries(NAMES, st.integers(1024, 65535)), SEPARATORS | st.just(",\n"), st.sampled_from([":", " : "]))
def test_upstreams_arrive_as_written(upstreams: dict[str, int], separator: str, colon: str) -> None:
    found = upstreams_of(MESH=separator.join(f"{name}{colon}{port}" for name, port in upstreams.items()))
    assert found == [(name, "127.0.0.1", port) for name, port in upstreams.items()]


@pytest.mark.parametrize("case", MESH_CASES, ids=repr)
def test_the_annotation_of_the_mesh(case: MeshCase) -> None:
    assert upstreams_of(MESH=case.text) == [(name, "127.0.0.1", port) for name, port in case.upstreams]
    assert (registrations(MESH=case.text)[-1]["Service"]["Proxy"].get("Mode") == "transparent") == case.transparent


@pytest.mark.parametrize(("text", "upstreams"), UPSTREAM_CASES)
def test_named_upstreams(text: str, upstreams: list[tuple[str, int]]) -> None:
    found = [(name, port) for name, _, port in upstreams_of(UPSTREAMS=text)]
    assert found == [(host.partition(".")[0], port) for host, port in upstreams]


@pytest.mark.parametrize(
    ("pod", "names"),
    [
        ({"CHECK": " \n"}, ["Kubernetes readiness"]),
        ({"CHECK": "grpc"}, ["Application"]),
        ({"PORT": ""}, ["Kubernetes readiness", "Takes calls"]),
    ],
)
def test_an_instance_and_its_proxy_have_the_same_checks(pod: dict[str, str], names: list[str]) -> None:
    assert [[check["Name"] for check in each["Checks"]] for each in registrations(**pod)] == [names, names]


@given(st.dictionaries(NAMES, st.integers(1, 65535)), st.sampled_from(["", ".shop", ".shop.svc.a.b"]), SEPARATORS)
def test_each_named_upstream_has_its_own_address(ports: dict[str, int], rest: str, separator: str) -> None:
    written = separator.join(["", *(f"{name}{rest} : {port}" for name, port in ports.items()), ""])
    named = [(name, f"127.0.1.{place}", port) for place, (name, port) in enumerate(ports.items(), 1)]
    assert upstreams_of(MESH="db:5432", UPSTREAMS=written) == [("db", "127.0.0.1", 5432), *named]
