"""Several ports, open ports and Envoy's resources: docs/how-to/addons/ports.md."""

import json

import pytest

from tests.support.applications import account, admitted, application, tried, workload
from tests.support.consul import wait_for
from tests.support.mesh import CURL, call, one_of, refusals, rules, running_example
from tests.support.pods import IDLE, pod, running
from tests.support.sites import explained, site


@pytest.fixture(scope="module", autouse=True)
def example(mesh):
    with running_example(mesh, "ports"), running(mesh, pod("outsider", IDLE)):
        yield


def both(mesh, caller="deployment/till", host="stock"):
    return call(mesh, caller, f"{host}:{{8080,9080}}").split()[1::2]


def test_each_port_can_be_called_with_an_intention(stack, mesh):
    wait_for("answers", lambda: both(mesh) == ["8080", "9080"])
    assert "the pod reaches [8080, 9080]" in explained(
        stack, f"mesh/{one_of(mesh, 'till')['metadata']['name']}", "stock"
    )
    with running(mesh, account("thief"), application("thief", IDLE, mesh="stock:8080, stock:9080")):
        for port in (8080, 9080):
            assert call(mesh, "thief", f"127.0.0.1:{port}").startswith(("curl: (52)", "curl: (56)"))


def test_a_caller_that_closes_its_sending_side_gets_its_answer(mesh):
    calls = r"for _ in $(seq 20); do printf 'GET / HTTP/1.0\r\n\r\n' | nc stock 9080; done"
    assert mesh.run("deployment/till", "sh", "-c", calls).count("port 9080") == 20


def test_with_http_as_the_protocol_other_callers_reach_the_first_port(stack, mesh):
    http = rules("http", {"Kind": "service-defaults", "Name": "stock", "Protocol": "http"})
    with running(mesh, http, site("plain", account="till", mesh="stock:9080")):
        assert "server: envoy" in mesh.run("plain", *CURL, "--include", "127.0.0.1:9080")
        assert call(mesh, "plain", "127.0.0.1:9080") == "port 8080\n"
        assert "List both" in explained(stack, "mesh/plain", "stock", check=False)
        assert both(mesh) == ["8080", "9080"]
        assert {*refusals(mesh, "deployment/till").values()} == {0}


def test_only_an_open_port_can_be_called_from_outside(mesh):
    stock = one_of(mesh, "stock")["status"]["podIP"]
    assert call(mesh, "outsider", f"{stock}:9090") == "port 9090\n"
    for port in (8080, 9080):
        assert "(28)" in call(mesh, "outsider", f"{stock}:{port}")


def test_only_pods_with_open_ports_are_selected_by_the_rule_with_names(mesh):
    def apps(selector):
        return {each["metadata"]["labels"]["app"] for each in mesh.objects("pods", f"--selector={selector}")}

    (policy,) = [each for each in mesh.objects("networkpolicies") if "consul-open-0" in str(each["spec"])]
    (label,) = policy["spec"]["podSelector"]["matchExpressions"]
    selected = f"consul-cluster/mesh=true,{label['key']} {label['operator'].lower()} ({label['values'][0]})"
    assert apps(selected) == {"stock"} < apps("consul-cluster/mesh=true")

    # A pod of format 5 has no label, and keeps its port. The label of a closed pod closes it.
    stock = one_of(mesh, "stock")
    for change, expected in (("-", "port 9090"), ("=closed", "(28)"), ("=open", "port 9090")):
        mesh.kubectl("label", "--overwrite", "pod", stock["metadata"]["name"], label["key"] + change)
        wait_for(
            expected, lambda expected=expected: expected in call(mesh, "outsider", f"{stock['status']['podIP']}:9090")
        )


@pytest.mark.parametrize(("name", "given", "label"), [("consul-open-0", "closed", "open"), ("http", "open", "closed")])
def test_the_label_follows_the_ports_that_a_pod_declares(mesh, name, given, label):
    declaring = application("stock", mesh="true")
    declaring["metadata"]["labels"]["consul-cluster/ports"] = given
    declaring["spec"]["containers"][0]["ports"] = [{"name": name, "containerPort": 9090}]
    create = ("create", "--dry-run=server", "--filename=-", "--output=json")
    created = json.loads(mesh.kubectl(*create, stdin=json.dumps(declaring)))
    assert created["metadata"]["labels"]["consul-cluster/ports"] == label
    # A pod that has the sidecars already.
    created["metadata"]["labels"]["consul-cluster/ports"] = given
    assert (
        json.loads(mesh.kubectl(*create, stdin=json.dumps(created)))["metadata"]["labels"]["consul-cluster/ports"]
        == label
    )


def test_a_port_stays_open_while_its_callers_join(stack, mesh):
    joining = site("db", mesh="true", port="http", **{"open-ports": "http"})
    with running(mesh, account("db"), account("late"), joining, site("late", port="http")):
        assert call(mesh, "late", f"{one_of(mesh, 'db')['status']['podIP']}:8080") == "db\n"
        assert "only to its open ports [8080]" in explained(stack, "mesh/late", "db")
        mesh.kubectl("apply", "--filename=-", stdin=json.dumps(joining))


def test_envoy_gets_its_own_resources_threads_and_limit(mesh):
    register, envoy = one_of(mesh, "stock")["spec"]["initContainers"]
    assert envoy["resources"] == {
        "requests": {"cpu": "50m", "memory": "48Mi"},
        "limits": {"cpu": "1500m", "memory": "512Mi"},
    }
    ask = ("exec", "deployment/stock", f"--container={register['name']}", "--", *CURL, "--unix-socket", "admin.sock")
    assert "server.concurrency: 2\n" in mesh.kubectl(*ask, "envoy/stats")
    assert "local_app::default_priority::max_requests::5120\n" in mesh.kubectl(*ask, "envoy/clusters")
    whole = application("stock", mesh="true", **{"envoy-resources": " requests.cpu = 0.1\nlimits.memory=64Mi\n"})
    whole["spec"]["resources"] = {"limits": {"cpu": "1", "memory": "128Mi"}}
    assert admitted(mesh, whole)["initContainers"][1]["resources"]["limits"] == {"memory": "64Mi"}


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(("open-ports", value) for value in ("metrics", "0", "80 81", "20001", "1,2,3,4,5,6,7,8,9")),
        *(("envoy-resources", value) for value in ("cpu=1", "limits.memory=512", "limits.cpu=1,limits.cpu=2")),
        *(("envoy-resources", value) for value in ("requests.memory=1Gi", "limits.cpu=10m")),
        *(("upstreams", value) for value in ("db:80, db:80", "db.a:80, db.b:81")),
    ],
)
def test_a_bad_value_is_refused_with_its_name(mesh, key, value):
    said = tried(mesh, workload("Deployment", application("stock", mesh="true", **{key: value})))
    assert f"annotation consul-cluster/{key} = {json.dumps(value)} cannot be used; allowed: " in said
