"""Several ports, open ports and Envoy's resources: docs/how-to/addons/ports.md."""

import pytest

from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import CURL, call, example, one_of, start
from tests.support.pods import IDLE, pod
from tests.support.sites import explained


@pytest.fixture(scope="module", autouse=True)
def pods(mesh):
    thief = application("thief", IDLE, mesh="stock:8080, stock:9080")
    start(mesh, *example("ports/stock.yaml"), account("thief"), thief, pod("outsider", IDLE))


def both(mesh, caller="deployment/till", host="stock"):
    return call(mesh, caller, f"{host}:{{8080,9080}}").split()[1::2]


def test_each_port_can_be_called_with_an_intention(stack, mesh):
    wait_for("answers", lambda: both(mesh) == ["8080", "9080"])
    assert "the pod reaches [8080, 9080]" in explained(
        stack, f"mesh/{one_of(mesh, 'till')['metadata']['name']}", "stock"
    )
    for port in (8080, 9080):
        assert call(mesh, "thief", f"127.0.0.1:{port}").startswith(("curl: (52)", "curl: (56)"))


def test_a_caller_that_closes_its_sending_side_gets_its_answer(mesh):
    calls = r"for _ in $(seq 20); do printf 'GET / HTTP/1.0\r\n\r\n' | nc stock 9080; done"
    assert mesh.run("deployment/till", "sh", "-c", calls).count("port 9080") == 20


def test_only_an_open_port_can_be_called_from_outside(mesh):
    stock = one_of(mesh, "stock")["status"]["podIP"]
    assert call(mesh, "outsider", f"{stock}:9090") == "port 9090\n"
    for port in (8080, 9080):
        assert "(28)" in call(mesh, "outsider", f"{stock}:{port}")


def test_envoy_gets_its_own_resources_threads_and_limit(mesh):
    register, envoy = one_of(mesh, "stock")["spec"]["initContainers"]
    assert envoy["resources"] == {
        "requests": {"cpu": "50m", "memory": "48Mi"},
        "limits": {"cpu": "1500m", "memory": "512Mi"},
    }
    ask = ("exec", "deployment/stock", f"--container={register['name']}", "--", *CURL, "--unix-socket", "admin.sock")
    assert "server.concurrency: 2\n" in mesh.kubectl(*ask, "envoy/stats")
    assert "local_app::default_priority::max_requests::5120\n" in mesh.kubectl(*ask, "envoy/clusters")
