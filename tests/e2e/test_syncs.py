"""A stack of 48fe36ba, whose syncs are shell programs, is updated. The tests run in their order."""

import json
import re
import subprocess

import pytest

from consul_cluster.addons.syncs.program.health import AGE_METRIC, ERRORS_METRIC
from consul_cluster.addons.syncs.settings import DEFAULT_SYNC_IMAGE
from tests.support.applications import account, application
from tests.support.consul import Consul, wait_for
from tests.support.mesh import (
    CURL,
    allowing,
    call,
    no_call_fails,
    roll_out,
    rules,
    running_stores,
    service_of,
    with_mesh,
)
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.releases import FORMAT_5, extracted
from tests.support.services import addresses, endpoints, service
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack
from tests.support.writes import writes
from tools import toolchain

SYNCS = ("consul-sync", "consul-mesh-sync", "consul-rules-sync")
SETTINGS = with_mesh(E2E_DEVELOPMENT) | {
    "intentions": {"store": ["caller"]},
    "teamRules": True,
    "serviceLogins": ["mesh/http-store"],
    "registerServices": True,
    "externalServices": {"billing": ["billing.invalid:443", "[fd00::5]:443"]},
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
}
MISSING_IMAGE = "registry.invalid/python:3.14.8"

# The call to port 80 needs a cluster IP, and the calls to `http-store` need a team's rule.
CALLED = {5433: "127.0.0.1", 80: "store"}


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    cluster.load_image(toolchain.envoy_image())
    folder = tmp_path_factory.mktemp("syncs")
    stack = Stack(folder, "syncs", cluster.kubeconfig, project=extracted(FORMAT_5, folder / "before"))
    stack.configure(SETTINGS)
    stack.up()
    stack.project = PROJECT_DIR
    return stack


def pods_of_syncs(consul):
    return consul.objects("pods", f"--selector=app.kubernetes.io/name in ({','.join(SYNCS)})")


def test_an_image_that_cannot_be_pulled_changes_no_sync_and_is_named(stack, consul):
    def running_pods():
        return {each["metadata"]["uid"] for each in pods_of_syncs(consul)} | {*consul.uids().values()}

    before, advice = running_pods(), f"mirror docker.io/library/{DEFAULT_SYNC_IMAGE} to a registry"
    with stack.configured(stack.settings | {"syncImage": MISSING_IMAGE}), stack.updating() as update:
        wait_for("the warning", lambda: advice in " ".join(stack.update_log.read_text().split()), 240)
        # Kubernetes would try for minutes.
        (job,) = consul.objects("jobs", "--selector=app.kubernetes.io/name=consul-sync-image")
        consul.kubectl("patch", "job", job["metadata"]["name"], '--patch={"spec": {"activeDeadlineSeconds": 1}}')
        assert update.wait(240)
    printed = stack.update_log.read_text()
    print(printed)
    assert re.search(f"warning: The syncs need consul-cluster:syncImage = {MISSING_IMAGE}", printed)
    assert running_pods() == before


def test_the_update_loses_no_call_and_the_new_pods_rewrite_nothing(stack, consul):
    def written():
        listed = ("health/node/consul-sync", "health/checks/store-sidecar-proxy", "config/service-intentions")
        found = [*map(consul.api, (*listed, "kv/consul-cluster/sync"))]
        found.append(consul.api("catalog/node-services/consul-sync")["Services"])
        # The ACL Job deletes proxy-defaults, so only its hash can stay.
        (defaults,) = wait_for("proxy-defaults", lambda: consul.api("config/proxy-defaults"))
        return [each["ModifyIndex"] for entries in found for each in entries], defaults["Meta"]["cluster-ips"]

    mesh, urns = Consul(stack.kubeconfig, "mesh"), stack.urns()
    caller = application("caller", IDLE, mesh="transparent, http-store:5433")
    synced = (service("web", tags="a, b", meta="team=x"), endpoints("web", True, False))
    with (
        running(mesh, rules("own", allowing("http-store", "caller")), service_of("store"), *synced),
        running_stores(mesh, replicas=1),
        running(mesh, account("caller"), caller),
    ):
        for port, host in CALLED.items():
            wait_for("answer", lambda url=f"{host}:{port}/health": call(mesh, "caller", url) == "ok\n")
        assert addresses(consul, "web") == ["192.168.0.1:8080"]
        before = written()
        with no_call_fails(mesh, CALLED):
            with writes(stack, consul), consul.watched("server", 3) as missing:
                stack.up()
            wait_for("end of the old pods", lambda: len(pods_of_syncs(consul)) == 6)
            assert written() == before
            roll_out(mesh)
    assert {each["spec"]["containers"][0]["image"] for each in pods_of_syncs(consul)} == {DEFAULT_SYNC_IMAGE}
    assert max(missing) == 1
    assert urns <= stack.urns()
    stack.preview("--expect-no-changes")


def test_only_prometheus_gets_the_metrics_and_each_task_has_a_good_round(stack, consul):
    watching, stranger = (restricted_namespace(stack.kubeconfig, name) for name in ("watching", "stranger"))
    with running(watching, pod("scraper", IDLE)), running(stranger, pod("scraper", IDLE)):
        for found in pods_of_syncs(consul):
            scrape = found["metadata"]["annotations"]
            url = f"{found['status']['podIP']}:{scrape['prometheus.io/port']}{scrape['prometheus.io/path']}"
            metrics = watching.run("scraper", *CURL, url)
            subprocess.run([toolchain.binary("promtool"), "check", "metrics"], input=metrics, text=True, check=True)
            own = json.dumps(found["metadata"]["labels"]["app.kubernetes.io/name"])
            ages = re.findall(f"^{AGE_METRIC}{{sync={own},.*}} (.+)$", metrics, re.MULTILINE)
            assert len(ages) == metrics.count(f"{ERRORS_METRIC}{{") > 2
            assert max(map(float, ages)) < 60
        assert "curl: (28)" in call(stranger, "scraper", url)


def test_a_cluster_without_syncs_needs_no_image(stack, consul):
    off = {"registerServices": False, "externalServices": {}, "meshNamespaces": [], "teamRules": False}
    stack.configure(stack.settings | off | {"syncImage": MISSING_IMAGE})
    stack.up()
    wait_for("end of the syncs", lambda: not pods_of_syncs(consul))
    assert [
        each["Node"] for each in consul.api("catalog/nodes") if "sync" in each["Node"] or "mesh" in each["Node"]
    ] == []
