"""The metrics of the syncs, and a stack that turns them off. The tests run in their order."""

import json
import re
import subprocess

import pytest

from consul_cluster.addons.syncs.program.health import AGE_METRIC, ERRORS_METRIC
from tests.support.consul import wait_for
from tests.support.mesh import CURL, call, with_mesh
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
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


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    cluster.load_image(toolchain.envoy_image())
    stack = Stack(tmp_path_factory.mktemp("syncs"), "syncs", cluster.kubeconfig)
    stack.configure(SETTINGS)
    stack.up()
    return stack


def pods_of_syncs(consul):
    return consul.objects("pods", f"--selector=app.kubernetes.io/name in ({','.join(SYNCS)})")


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
