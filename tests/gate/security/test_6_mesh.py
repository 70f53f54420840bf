"""The pods of examples/mesh call each other only where an intention allows it."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.applications import account, application, workload
from tests.support.consul import Consul, wait_for
from tests.support.mesh import CURL, call, healthy_proxies, one_of, running_examples
from tests.support.pods import running
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import Stack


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
