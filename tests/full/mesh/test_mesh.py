"""Pods call each other through their Envoys, by mutual TLS, and only where an intention allows it."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from consul_cluster import mesh_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from consul_cluster.basics.image_references import tag_version
from tests.support.applications import WEB_SERVER, account, application, instances, tried, workload
from tests.support.consul import Consul, wait_for
from tests.support.mesh import (
    CURL,
    call,
    caller_and_stores,
    entries_of,
    healthy_proxies,
    no_call_fails,
    one_of,
    prepare,
    refusals,
    roll_out,
    running_examples,
    with_mesh,
)
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes

OLD_ENVOY = "envoyproxy/envoy:v1.35.9"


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
    with running_examples(namespace):
        yield namespace
    stack.configure(before)
    assert "meshNamespaces loses mesh: the ports" in stack.up()
    assert namespace.objects("networkpolicies,services") == []
    assert "mesh" not in Consul(stack.kubeconfig, E2E_NAMESPACE).run("consul-0", "consul", "catalog", "nodes")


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


def test_envoy_takes_grpc_and_counts_what_it_refuses(mesh: Consul, consul: Consul) -> None:
    def write(**more: object) -> None:
        entry = {"Kind": "service-defaults", "Name": "odd", "Protocol": "grpc", **more}
        consul.consul("config", "write", "-", stdin=json.dumps(entry))

    write()
    with running(mesh, account("odd"), application("odd", port="8080", mesh="odd:5432")):
        assert {*refusals(mesh, "odd").values()} == {0}
        # Consul passes on any size, and Envoy allows at most 8192 KiB.
        write(MaxRequestHeadersKB=9000)
        wait_for("refusal", lambda: refusals(mesh, "odd")["envoy_listener_manager_lds_update_rejected"])
        assert "rejected" in mesh.kubectl("logs", "odd", "--container=consul-envoy")
    consul.consul("config", "delete", "-kind=service-defaults", "-name=odd")


def test_a_rollout_and_a_restart_of_the_clients_drop_no_call(mesh: Consul, consul: Consul) -> None:
    with caller_and_stores(mesh, replicas=1), no_call_fails(mesh):
        assert instances(consul, "caller-sidecar-proxy") == []
        wait_for("instance", lambda: healthy_proxies(consul, "store"))
        before = instances(consul, "store-sidecar-proxy")
        consul.kubectl("rollout", "restart", "statefulset/consul-client")
        consul.kubectl("rollout", "status", "statefulset/consul-client")
        assert instances(consul, "store-sidecar-proxy") == before
        roll_out(mesh)


def test_upstreams_work_until_the_application_has_ended(mesh: Consul) -> None:
    last_call = ["sh", "-c", "trap 'sleep 2; curl --silent 127.0.0.1:5432; exit' TERM; sleep infinity & wait"]
    with running(mesh, account("batch"), application("batch", last_call, mesh="db:5432")), ThreadPoolExecutor() as pool:
        log = pool.submit(mesh.kubectl, "logs", "batch", "--follow", "--container=main")
        mesh.kubectl("delete", "pod", "batch")
        assert log.result().startswith("db-")


def test_an_open_connection_outlasts_new_certificates(mesh: Consul, consul: Consul) -> None:
    echo = application("echo", ["sh", "-c", "trap exit TERM; nc -ll -p 8080 -e cat & wait"], port="8080", mesh="true")
    holding = "(while echo ping; do sleep 0.2; done | nc 127.0.0.1 5432) >/tmp/answers 2>&1 &"

    def answers() -> int:
        return int(mesh.run("batch", "sh", "-c", "grep -c ping /tmp/answers"))

    with running(mesh, account("echo"), account("batch"), echo, application("batch", IDLE, mesh="echo:5432")):
        mesh.run("batch", "sh", "-c", holding)
        wait_for("first answer", answers)
        consul.kubectl("rollout", "restart", "statefulset/consul")
        consul.kubectl("rollout", "status", "statefulset/consul", timeout=300)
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


@pytest.mark.skipif(tag_version(toolchain.CONSUL_IMAGE) >= (2, 1), reason="CONSUL_BINARY needs no upgrade to 2.1")
def test_an_upgrade_of_consul_waits_for_the_envoys(mesh: Consul, stack: Stack) -> None:
    sidecar = mesh_sidecar(namespace=E2E_NAMESPACE, image=toolchain.CONSUL_IMAGE, envoy_image=OLD_ENVOY)
    outdated = application("outdated", mesh="true")
    outdated["metadata"]["labels"] |= sidecar.labels
    outdated["spec"] |= pod_additions(sidecar)
    outdated["spec"]["terminationGracePeriodSeconds"] = 1
    with stack.configured(stack.settings | {"image": "hashicorp/consul:2.1.0"}):
        with running(mesh, account("outdated"), workload("Deployment", outdated)):
            name = wait_for("pod", lambda: mesh.objects("pods", "--selector=app=outdated"))[0]["metadata"]["name"]
            assert f"it needs Envoy 1.37 or later, and an older one is in mesh/{name}. " in stack.refused()
        wait_for("end of the pod", lambda: not mesh.objects("pods", "--selector=app=outdated"))
        assert "Envoy" not in stack.preview()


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


def test_prometheus_finds_each_envoy(mesh: Consul, stack: Stack, settings: dict[str, Any], consul: Consul) -> None:
    definitions = ("--filename", str(Path(__file__).parents[2] / "support" / "prometheus_operator.yaml"))
    consul.kubectl("apply", *definitions)
    consul.kubectl("wait", "--for=condition=Established", *definitions)
    stack.configure(settings | {"monitoring": "operator"})
    stack.up()
    monitors = {each["metadata"]["name"]: each["spec"] for each in consul.objects("podmonitors")}
    del monitors["consul-syncs"]
    (monitor,) = monitors.values()
    ((label,), (endpoint,)) = monitor["selector"]["matchLabels"].items(), monitor["podMetricsEndpoints"]
    found = mesh.objects("pods", f"--selector={'='.join(label)}")
    assert monitor["namespaceSelector"] == {"matchNames": ["mesh"]}
    assert [each["metadata"]["name"].split("-")[0] for each in found] == ["db", "db", "edge", "report", "web"]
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
