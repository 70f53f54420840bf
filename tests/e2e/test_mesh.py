"""Pods call each other through their Envoys, by mutual TLS, and only where an intention allows it."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

from consul_cluster import mesh_sidecar, registration_sidecar
from consul_cluster.applications.admission import pod_additions
from tests.support.applications import WEB_SERVER, account, admitted, application, instances, tried, workload
from tests.support.browser import log_in, page
from tests.support.consul import Consul, wait_for
from tests.support.mesh import (
    caller_and_stores,
    entries_of,
    healthy_proxies,
    no_call_fails,
    prepare,
    refusals,
    roll_out,
    with_mesh,
)
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes

EXAMPLES = PROJECT_DIR / "examples" / "mesh"
CURL = ("curl", "--silent", "--show-error", "--max-time", "3")


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes, stack: Stack) -> Iterator[Consul]:
    """Yield a namespace with the pods of examples/mesh, and with `outsider`, which is not in the mesh."""
    namespace, before = prepare(cluster), stack.settings
    intentions = {"db": ["web", "batch"], "web": ["edge"], "echo": ["batch"]}
    entries = entries_of("intentions.md")
    stack.configure(
        with_mesh(before, *entries, **intentions) | {"meshAccessLogs": True, "monitoringNamespace": "watching"}
    )
    stack.up()
    namespace.kubectl("apply", "--filename", str(EXAMPLES))
    with running(namespace, pod("outsider", IDLE)):
        namespace.kubectl("rollout", "status", "deployments")
        yield namespace
    namespace.kubectl("delete", "--filename", str(EXAMPLES), "--cascade=foreground")
    stack.configure(before)
    assert "meshNamespaces loses mesh: the ports" in stack.up()
    assert namespace.objects("networkpolicies") == []


def one_of(mesh: Consul, name: str) -> dict[str, Any]:
    return mesh.objects("pods", f"--selector=app={name}")[0]


def call(mesh: Consul, caller: str, url: str) -> str:
    return mesh.run(caller, *CURL, url, check=False)


def test_a_call_comes_in_by_a_service_and_reaches_each_db(mesh: Consul, consul: Consul) -> None:
    answers = mesh.run("outsider", *CURL, "edge/[1-20]").split()
    assert (len(answers), sorted({*answers})) == (20, healthy_proxies(consul, "db"))
    wait_for("access log", lambda: '"bytes_sent"' in mesh.kubectl("logs", "deployment/web", "--container=consul-envoy"))


def test_there_is_no_way_around_envoy(mesh: Consul) -> None:
    db = one_of(mesh, "db")["status"]["podIP"]
    for caller, port in (("outsider", 5432), ("deployment/web", 5432), ("outsider", 20001)):
        assert "(28)" in call(mesh, caller, f"{db}:{port}"), f"{caller} reaches the port {port}"
    assert re.search(r"\((52|56)\)", call(mesh, "outsider", f"{db}:20000"))
    assert re.search(
        r"certificate required|\((55|56)\)", mesh.run("outsider", *CURL, "-k", f"https://{db}:20000", check=False)
    )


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


def test_the_manuals_entries_split_requests_and_allow_only_get(mesh: Consul) -> None:
    def api(version: int) -> dict[str, Any]:
        serve = ["sh", "-c", f"echo {version} >/tmp/index.html; {WEB_SERVER[2]}"]
        made = application("api", serve, port="8080", mesh="true", meta=f"version={version}")
        return made | {"metadata": made["metadata"] | {"name": f"api-{version}"}}

    reader = application("reader", IDLE, mesh="api:5432")
    reader["spec"]["serviceAccountName"] = "web"
    with running(mesh, account("api"), api(1), api(2), reader):
        wait_for("both versions", lambda: {*mesh.run("reader", *CURL, "127.0.0.1:5432/?[1-50]").split()} == {"1", "2"})
        answers = Counter(mesh.run("reader", *CURL, "127.0.0.1:5432/?[1-300]").split())
        # 30 are expected, with a standard deviation of 5.
        assert answers.keys() == {"1", "2"}
        assert 5 < answers["2"] < 60
        assert mesh.run("reader", *CURL, "--request", "POST", "127.0.0.1:5432") == "RBAC: access denied"
        assert {*refusals(mesh, "reader").values()} == {*refusals(mesh, "api-1").values()} == {0}


@pytest.mark.soak
@pytest.mark.parametrize("protocol", ["http", "http2", "grpc"])
def test_envoy_takes_each_protocol_and_counts_what_it_refuses(mesh: Consul, consul: Consul, protocol: str) -> None:
    def write(**more: object) -> None:
        entry = {"Kind": "service-defaults", "Name": "odd", "Protocol": protocol, **more}
        consul.consul("config", "write", "-", stdin=json.dumps(entry))

    write()
    with running(mesh, account("odd"), application("odd", port="8080", mesh="odd:5432")):
        assert {*refusals(mesh, "odd").values()} == {0}
        write(EnvoyExtensions=[{"Name": "builtin/lua", "Arguments": {"Listener": "inbound", "Script": "not Lua"}}])
        wait_for("refusal", lambda: refusals(mesh, "odd")["envoy_listener_manager_lds_update_rejected"])
        assert "rejected" in mesh.kubectl("logs", "odd", "--container=consul-envoy")
    consul.consul("config", "delete", "-kind=service-defaults", "-name=odd")


@pytest.mark.soak
def test_a_rollout_and_a_restart_of_the_clients_drop_no_call(mesh: Consul, consul: Consul) -> None:
    with caller_and_stores(mesh, replicas=1), no_call_fails(mesh):
        assert instances(consul, "caller-sidecar-proxy") == []
        # Each of the two sidecars moves. The rollout shows that the caller's Envoy has followed.
        consul.kubectl("rollout", "restart", "statefulset/consul-client")
        consul.kubectl("rollout", "status", "statefulset/consul-client")
        roll_out(mesh)


def test_upstreams_work_until_the_application_has_ended(mesh: Consul) -> None:
    last_call = ["sh", "-c", "trap 'sleep 2; curl --silent 127.0.0.1:5432; exit' TERM; sleep infinity & wait"]
    with running(mesh, account("batch"), application("batch", last_call, mesh="db:5432")), ThreadPoolExecutor() as pool:
        log = pool.submit(mesh.kubectl, "logs", "batch", "--follow", "--container=main")
        mesh.kubectl("delete", "pod", "batch")
        assert log.result().startswith("db-")


@pytest.mark.soak
def test_an_open_connection_outlasts_new_certificates(mesh: Consul, consul: Consul) -> None:
    echo = application("echo", ["sh", "-c", "trap exit TERM; nc -ll -p 8080 -e cat & wait"], port="8080", mesh="true")
    holding = "(while echo ping; do sleep 0.2; done | nc 127.0.0.1 5432) >/tmp/answers 2>&1 &"

    def answers() -> int:
        return int(mesh.run("batch", "sh", "-c", "grep -c ping /tmp/answers"))

    with running(mesh, account("echo"), account("batch"), echo, application("batch", IDLE, mesh="echo:5432")):
        mesh.run("batch", "sh", "-c", holding)
        wait_for("first answer", answers)
        consul.kubectl("rollout", "restart", "statefulset/consul-client")
        consul.kubectl("rollout", "status", "statefulset/consul-client")
        before = answers()
        wait_for("answers for 10 s more", lambda: answers() > before + 50)


def test_the_typed_function_and_an_instance_that_is_not_healthy(mesh: Consul, consul: Consul) -> None:
    sidecar = mesh_sidecar(namespace=E2E_NAMESPACE, image=toolchain.CONSUL_IMAGE, envoy_image=toolchain.ENVOY_IMAGE)
    typed = application("typed", port="8080", check="/health", mesh="true")
    typed["metadata"]["labels"] |= sidecar.labels
    typed["spec"] |= pod_additions(sidecar)
    typed["spec"]["terminationGracePeriodSeconds"] = 1
    with running(mesh, account("typed"), typed):
        wait_for("healthy instance", lambda: healthy_proxies(consul, "typed") == ["typed"])
        mesh.run("typed", "sh", "-c", "rm /tmp/health")
        wait_for("critical instance", lambda: not healthy_proxies(consul, "typed"))


def test_prometheus_reads_the_metrics_and_nobody_a_token(mesh: Consul, consul: Consul) -> None:
    call(mesh, "outsider", "edge")
    watching, address = Consul(mesh.kubeconfig, "watching"), f"{one_of(mesh, 'web')['status']['podIP']}:20001"
    with running(watching, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "watching"}}, pod("a", IDLE)):
        metrics = wait_for("metrics", lambda: watching.run("a", *CURL, f"{address}/metrics"))
        assert watching.run("a", *CURL, "--write-out", "%{http_code}", f"{address}/config_dump") == "404"
    for name, label in {
        "envoy_cluster_upstream_cx_total": 'consul_destination_service="db"',
        "envoy_cluster_ssl_handshake": 'consul_destination_datacenter="dc1"',
        "envoy_tcp_downstream_cx_total": 'consul_upstream_service="db"',
        "envoy_tcp_downstream_cx_rx_bytes_total": 'envoy_tcp_prefix="public_listener"',
    }.items():
        assert re.search(rf'^{name}{{(?=.*consul_source_service="web").*{label}.*}} [1-9]', metrics, re.MULTILINE), name
    tokens = [each["SecretID"] for each in json.loads(consul.consul("acl", "token", "list", "-format=json"))]
    visible = metrics + mesh.kubectl("logs", "deployment/web", "--all-containers") + json.dumps(mesh.objects("pods"))
    visible += mesh.kubectl(
        "exec",
        "deployment/web",
        f"--container={one_of(mesh, 'web')['spec']['initContainers'][0]['name']}",
        "--",
        "cat",
        "envoy.yaml",
    )
    assert [token for token in tokens if token != "anonymous" and token in visible] == []  # noqa: S105


def test_the_ui_shows_the_topology(mesh: Consul, cluster: LocalKubernetes, stack: Stack) -> None:
    outputs = stack.outputs()
    with page(E2E_DEVELOPMENT["ingressHost"], cluster.https_port, outputs["caCertificate"]) as ui:
        log_in(ui, outputs["managementToken"])
        ui.goto("/ui/dc1/services/web/topology")
        expect(ui.locator("#upstream-container")).to_contain_text("db")
        expect(ui.locator("#downstream-container")).to_contain_text("edge")


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(
            ("mesh", value)
            for value in ("db", "yes", "db=5432", "DB:5432", "db:80", "db:8080", "db:20000", "[db:5432]")
        ),
        *(("mesh", value) for value in ("", "db:5432 cache:6379", "db:5432,db:5433", "db:5432,cache:5432")),
        *(("mesh", value) for value in ("consul:8500", "db-sidecar-proxy:5432")),
        *(("port", value) for value in ("20000", "a=80,b=81")),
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


@pytest.mark.soak
def test_prometheus_finds_each_envoy(mesh: Consul, stack: Stack, settings: dict[str, Any], consul: Consul) -> None:
    definitions = ("--filename", str(Path(__file__).with_name("prometheus_operator.yaml")))
    consul.kubectl("apply", *definitions)
    consul.kubectl("wait", "--for=condition=Established", *definitions)
    stack.configure(settings | {"monitoring": "operator"})
    stack.up()
    (monitor,) = (each["spec"] for each in consul.objects("podmonitors"))
    ((label,), (endpoint,)) = monitor["selector"]["matchLabels"].items(), monitor["podMetricsEndpoints"]
    found = mesh.objects("pods", f"--selector={'='.join(label)}")
    assert (monitor["namespaceSelector"], len(found)) == ({"matchNames": ["mesh"]}, 4)
    port = {"name": endpoint["port"], "containerPort": 20001, "protocol": "TCP"}
    assert all(each["spec"]["initContainers"][1]["ports"] == [port] for each in found)

    stack.configure(settings | {"monitoring": "annotations"})
    stack.up()
    consul.kubectl("delete", *definitions)
    for own, expected in (({}, "20001"), ({"prometheus.io/port": "9090"}, "9090")):
        made = application("db", mesh="true")
        made["metadata"]["annotations"] |= own
        annotations = json.loads(tried(mesh, made, "--output=json"))["metadata"]["annotations"]
        assert annotations["prometheus.io/port"] == expected


@pytest.mark.soak
def test_the_patch_needs_no_admission_policy(
    mesh: Consul, stack: Stack, settings: dict[str, Any], consul: Consul
) -> None:
    stack.configure(settings | {"registerPods": False, "serviceLogins": ["mesh/store", "mesh/caller"]})
    stack.up()
    patch = consul.kubectl("get", "configmap", "consul-registration", "--output=jsonpath={.data.mesh-patch}")
    pods = {"store": application("store", port="8080"), "caller": application("caller", IDLE, mesh="store:5432")}
    with running(mesh, *map(account, pods), *(workload("Deployment", each) for each in pods.values())):
        for name in pods:
            mesh.kubectl("patch", "deployment", name, "--patch", patch)
        mesh.kubectl("rollout", "status", "deployment", *pods)
        wait_for("answer", lambda: mesh.run("deployment/caller", *CURL, "127.0.0.1:5432/health") == "ok\n")
        assert len(mesh.objects("pods", "--selector=app=store,consul-cluster/mesh=true")) == 1
