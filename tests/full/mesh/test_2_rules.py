"""Config entries of the stack and of teams take effect, and Prometheus can watch the Envoys and the syncs."""

import json
import re
import subprocess
from collections import Counter

import pytest

from consul_cluster.addons.syncs.program.health import AGE_METRIC, ERRORS_METRIC
from consul_cluster.addons.syncs.sync_pods import HEALTH_PORT
from tests.support.applications import WEB_SERVER, account, application
from tests.support.consul import wait_for
from tests.support.mesh import (
    CURL,
    allowing,
    call,
    example,
    one_of,
    pods_of_syncs,
    refusals,
    rules,
    start,
    wait_for_event,
)
from tests.support.pods import IDLE, pod, restricted_namespace
from tests.support.services import apply
from tests.support.sites import explained
from tools import toolchain


def catalog(version):
    serve = ["sh", "-c", f"echo {version} >/tmp/index.html; {WEB_SERVER[2]}"]
    made = application("catalog", serve, port="8080", mesh="true", meta=f"version={version}")
    return made | {"metadata": made["metadata"] | {"name": f"catalog-{version}"}}


@pytest.fixture(scope="module", autouse=True)
def pods(mesh):
    browser = application("browser", IDLE, mesh="catalog:5432")
    browser["spec"]["serviceAccountName"] = "web"
    odd = application("odd", port="8080", mesh="odd:5432")
    accounts = map(account, ("catalog", "odd"))
    start(mesh, *example("mesh/shop.yaml"), *accounts, catalog(1), catalog(2), browser, odd, pod("stranger", IDLE))


@pytest.fixture(scope="module")
def watching(stack):
    """Return the namespace of Prometheus, with the pod `scraper`."""
    namespace = restricted_namespace(stack.kubeconfig, "watching")
    start(namespace, pod("scraper", IDLE))
    return namespace


def metrics_url(found):
    scrape = found["metadata"]["annotations"]
    return f"{found['status']['podIP']}:{scrape['prometheus.io/port']}{scrape['prometheus.io/path']}"


def test_the_manuals_entries_split_requests_and_allow_only_get(mesh):
    wait_for("both versions", lambda: {*mesh.run("browser", *CURL, "127.0.0.1:5432/?[1-50]").split()} == {"1", "2"})
    answers = Counter(mesh.run("browser", *CURL, "127.0.0.1:5432/?[1-300]").split())
    # 30 are expected, with a standard deviation of 5.
    assert answers.keys() == {"1", "2"}
    assert 5 < answers["2"] < 60
    assert mesh.run("browser", *CURL, "--request", "POST", "127.0.0.1:5432") == "RBAC: access denied"
    assert {*refusals(mesh, "browser").values()} == {*refusals(mesh, "catalog-1").values()} == {0}


def test_envoy_counts_what_it_refuses(mesh, consul):
    assert {*refusals(mesh, "odd").values()} == {0}
    # Consul passes on any size, and Envoy allows at most 8192 KiB.
    entry = {"Kind": "service-defaults", "Name": "odd", "Protocol": "grpc", "MaxRequestHeadersKB": 9000}
    consul.consul("config", "write", "-", stdin=json.dumps(entry))
    wait_for("refusal", lambda: refusals(mesh, "odd")["envoy_listener_manager_lds_update_rejected"])
    assert "rejected" in mesh.kubectl("logs", "odd", "--container=consul-envoy")
    consul.consul("config", "delete", "-kind=service-defaults", "-name=odd")


def test_a_teams_example_allows_a_call_and_its_deletion_denies_it(stack, mesh):
    def allowed():
        return call(mesh, "deployment/web", "127.0.0.1:5432").startswith("db-")

    assert not allowed()
    apply(mesh, *example("team-rules/rules.yaml"))
    wait_for("an allowed call", allowed)
    assert "Entries in effect: 3" in explained(stack, "mesh/configmap/rules")
    mesh.kubectl("delete", "configmap/rules")
    wait_for("a denied call", lambda: not allowed())
    assert not any(allowed() for _ in range(5))


def test_no_team_changes_the_entries_of_another_or_of_the_stack(consul, books):
    apply(books, rules("greedy", *(allowing(name, "thief") for name in ("db", "free", "*", "back"))))
    wait_for_event(books, "greedy", "the stack has the entry service-intentions/back")
    assert "thief" not in json.dumps(consul.api("config/service-intentions"))


def test_prometheus_reads_the_metrics_of_those_calls_and_nobody_a_token(mesh, consul, watching):
    web = one_of(mesh, "web")
    wait_for("a network that knows the scraper", lambda: watching.run("scraper", *CURL, metrics_url(web)))
    metrics = "".join(
        watching.run("scraper", *CURL, metrics_url(each)) for each in (web, *mesh.objects("pods", "--selector=app=db"))
    )
    dump = metrics_url(web).replace("metrics", "config_dump")
    assert watching.run("scraper", *CURL, "--write-out", "%{http_code}", dump) == "404"
    for name, (source, label) in {
        "envoy_cluster_upstream_cx_total": ("web", 'consul_destination_service="db"'),
        "envoy_cluster_ssl_handshake": ("web", 'consul_destination_datacenter="dc1"'),
        "envoy_tcp_downstream_cx_total": ("web", 'consul_upstream_service="db"'),
        "envoy_tcp_downstream_cx_rx_bytes_total": ("db", 'envoy_tcp_prefix="public_listener"'),
    }.items():
        assert re.search(rf'(?m)^{name}{{(?=.*consul_source_service="{source}").*{label}.*}} [1-9]', metrics), name
    tokens = [each["SecretID"] for each in json.loads(consul.consul("acl", "token", "list", "-format=json"))]
    visible = metrics + mesh.kubectl("logs", "deployment/web", "--all-containers") + json.dumps(mesh.objects("pods"))
    sidecar = web["spec"]["initContainers"][0]["name"]
    visible += mesh.kubectl("exec", "deployment/web", f"--container={sidecar}", "--", "cat", "envoy.yaml")
    assert [token for token in tokens if token != "anonymous" and token in visible] == []  # noqa: S105


def test_only_prometheus_gets_the_metrics_of_the_syncs_and_each_task_has_a_good_round(mesh, consul, watching):
    syncs = {found["metadata"]["labels"]["app.kubernetes.io/name"]: found for found in pods_of_syncs(consul)}
    assert len(syncs) == 3
    for name, found in syncs.items():
        metrics = watching.run("scraper", *CURL, metrics_url(found))
        subprocess.run([toolchain.binary("promtool"), "check", "metrics"], input=metrics, text=True, check=True)
        ages = re.findall(f'^{AGE_METRIC}{{sync="{name}",.*}} (.+)$', metrics, re.MULTILINE)
        assert len(ages) == metrics.count(f"{ERRORS_METRIC}{{") > 2
        assert max(map(float, ages)) < 60
    assert "curl: (28)" in call(mesh, "stranger", metrics_url(found))


def test_the_watch_of_a_quiet_mesh_lasts(consul):
    def age():
        metrics = consul.run("deployment/consul-mesh-sync", "wget", "-qO-", f"127.0.0.1:{HEALTH_PORT}/metrics")
        return float(re.findall(f"{AGE_METRIC}.*Watch of the mesh's pods.* (.+)", metrics)[0])

    # Each watch resets the age when it opens. One that the API server gives up ends after 3 s.
    wait_for("a watch of 7 s", lambda: 7 <= age() < 30)
