"""The pods of examples/mesh call each other only where an intention allows it, and wrong annotations are refused."""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest

from consul_cluster import registration_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from tests.support.applications import account, admitted, application, tried, workload
from tests.support.consul import Consul, wait_for
from tests.support.mesh import CURL, call, healthy_proxies, one_of, running_examples
from tests.support.pods import running
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain


@pytest.fixture(scope="module", autouse=True)
def examples(stack: Stack, mesh: Consul) -> Iterator[None]:
    with running_examples(mesh):
        yield


def test_a_call_comes_in_by_a_service_and_reaches_each_db(mesh: Consul, consul: Consul) -> None:
    answers = mesh.run("outsider", *CURL, "edge/[1-20]").split()
    assert (len(answers), sorted({*answers})) == (20, healthy_proxies(consul, "db"))
    wait_for("access log", lambda: '"bytes_sent"' in mesh.kubectl("logs", "deployment/web", "--container=consul-envoy"))


def test_a_call_by_the_usual_name_passes_envoy(mesh: Consul) -> None:
    assert call(mesh, "deployment/report", "http://db/").startswith("db-")


def test_there_is_no_way_around_envoy(mesh: Consul) -> None:
    db = one_of(mesh, "db")["status"]["podIP"]
    for caller, port in (("outsider", 5432), ("deployment/web", 5432), ("outsider", 20001)):
        assert "(28)" in call(mesh, caller, f"{db}:{port}"), f"{caller} reaches the port {port}"
    assert re.search(r"\((52|56)\)", call(mesh, "outsider", f"{db}:20000"))
    assert re.search(
        r"certificate required|\((55|56)\)", mesh.run("outsider", *CURL, "-k", f"https://{db}:20000", check=False)
    )


def test_only_the_mesh_reaches_the_servers_and_only_their_grpc_port(mesh: Consul) -> None:
    def is_closed(caller: str, port: int) -> bool:
        return "(28)" in call(mesh, caller, f"consul-0.{E2E_NAMESPACE}:{port}")

    assert not is_closed("deployment/web", 8503)
    assert is_closed("deployment/web", 8501)
    assert is_closed("outsider", 8503)


def test_a_job_calls_from_its_start_and_ends_and_another_service_is_denied(mesh: Consul, consul: Consul) -> None:
    def job(name: str) -> dict[str, Any]:
        made = application(name, [*CURL, "127.0.0.1:5432"], mesh="db:5432")
        made["spec"]["initContainers"] = [made["spec"]["containers"][0] | {"name": "first"}]
        made = workload("Job", made)
        return made | {"spec": made["spec"] | {"backoffLimit": 0}}

    with running(mesh, account("batch"), account("stranger"), job("batch"), job("stranger")):
        mesh.kubectl("wait", "job/batch", "--for=condition=Complete", "--timeout=100s")
        mesh.kubectl("wait", "job/stranger", "--for=condition=Failed", "--timeout=100s")
        assert mesh.kubectl("logs", "job/batch", "--container=first").startswith("db-")
        assert re.search(r"\((52|56)\)", mesh.kubectl("logs", "job/stranger", "--container=first"))
    assert "batch" not in consul.consul("catalog", "services")


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(
            ("mesh", value)
            for value in ("db", "yes", "db=5432", "DB:5432", "db:80", "db:8080", "db:20000", "[db:5432]")
        ),
        *(("mesh", value) for value in ("", "db:5432 cache:6379", "db:5432,db:5432", "db:5432,cache:5432")),
        *(("mesh", value) for value in ("consul:8500", "db-sidecar-proxy:5432")),
        *(("port", value) for value in ("20000", "a=80,b=20001")),
        *(("check", value) for value in ("tcp:20000", ":20001/health", "http:5432/a:1")),
    ],
)
def test_a_bad_value_is_refused_with_its_name(mesh: Consul, key: str, value: str) -> None:
    said = tried(mesh, workload("Deployment", application("db", **{"port": "8080", "mesh": "db:5432", key: value})))
    assert f"annotation consul-cluster/{key} = {json.dumps(value)} cannot be used; allowed: " in said


def test_what_would_only_seem_to_be_in_the_mesh_is_refused(mesh: Consul, apps: Consul) -> None:
    assert "add it to the setting meshNamespaces" in tried(apps, application("app", mesh="true"))
    hosted = application("db", mesh="true")
    hosted["spec"]["hostNetwork"] = True
    assert "hostNetwork = true cannot be used" in tried(mesh, workload("Deployment", hosted))
    plain, own = (
        application("db", mesh="true"),
        registration_sidecar(namespace=E2E_NAMESPACE, image=toolchain.CONSUL_IMAGE),
    )
    plain["spec"] |= pod_additions(own)
    assert "has no Envoy" in tried(mesh, plain)
    misplaced = workload("Deployment", application("db", port="80"))
    misplaced["metadata"]["annotations"] = {"consul-cluster/mesh": "true"}
    assert "no pod is in the mesh" in tried(mesh, misplaced)
    labelled = application("db", port="80")
    labelled["metadata"]["labels"]["consul-cluster/mesh"] = "true"
    assert "denied request: label consul-cluster/mesh cannot be used" in tried(mesh, workload("Deployment", labelled))


def test_the_policy_adds_each_container_once(mesh: Consul) -> None:
    def added(spec: dict[str, Any] | None = None, **annotations: str) -> list[str]:
        made = application("db", **annotations)
        made["spec"] |= spec or {}
        return [each["name"].split("-")[1] for each in admitted(mesh, made).get("initContainers", [])]

    most = "\n".join(f"{'s' * 60}{number}:{30000 + number}" for number in range(50))
    for value in (" True\n", "db : 5432, cache:6379,", "a:5432,\nb:5433, c:5434\n", most):
        assert added(port="80", check=":81/a:5432", mesh=value) == ["register", "envoy"]
    assert added({"resources": {"limits": {"cpu": "100m", "memory": "32Mi"}}}, mesh="true") == ["register", "envoy"]
    assert (added(port="80", mesh="False"), added(mesh="false")) == (["register"], [])
    # A check that costs too much would be ignored.
    assert "cannot be used" in tried(mesh, application("db", mesh=most.replace("30049", "30048")))
