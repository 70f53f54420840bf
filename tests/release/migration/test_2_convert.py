"""What `consul-cluster convert` prints runs without an edit: docs/how-to/convert.md."""

import subprocess
import sys
from collections import Counter

import pytest
import yaml

from tests.support.consul import Consul, wait_for
from tests.support.conversions import resource
from tests.support.mesh import call, one_of
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain

ANSWERS = {f"page details reviews-{version} ratings" for version in ("v1", "v2")}
GATEWAY = [
    # The local Kubernetes has no load balancer.
    {"connectInject": {"apiGateway": {"managedGatewayClass": {"serviceType": "ClusterIP"}}}},
    resource("Gateway", "door", gatewayClassName="consul", listeners=[{"name": "web", "port": 80, "protocol": "HTTP"}]),
    resource("HTTPRoute", "page", parentRefs=[{"name": "door"}], rules=[{"backendRefs": [{"name": "page"}]}]),
]


def converted(part):
    command = [sys.executable, "-m", "consul_cluster.cli", "convert", "--namespace=shop", part]
    files = [*PROJECT_DIR.glob("examples/convert/*.yaml"), "-"]
    return subprocess.check_output([*command, *files], input=yaml.safe_dump_all(GATEWAY), text=True)


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    """Return a second stack, whose first update has only the converted settings."""
    cluster.load_image(toolchain.envoy_image())
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    stack.settings_file.write_text(stack.settings_file.read_text() + converted("--settings"))
    stack.up()
    return stack


@pytest.fixture(scope="module")
def shop(stack):
    return Consul(stack.kubeconfig, "shop")


def test_four_services_at_one_port_run_with_their_intentions_and_their_splitter(stack, shop):
    def pages(count):
        return Counter(call(shop, "deployment/page", f"127.0.0.1:9080/[1-{count}]").splitlines())

    shop.kubectl("apply", "--warnings-as-errors", "--filename=-", stdin=converted("--manifests"))
    shop.kubectl("rollout", "status", "deployments", timeout=300)
    wait_for("both versions", lambda: pages(10).keys() == ANSWERS)
    assert pages(50).keys() == ANSWERS
    wait_for("the gateway", lambda: call(shop, "deployment/ratings", "consul-door-gateway.consul").strip() in ANSWERS)
    assert call(shop, "deployment/page", "ratings:9080").startswith(("curl: (28)", "curl: (52)", "curl: (56)"))
    page = f"shop/{one_of(shop, 'page')['metadata']['name']}"
    assert "2 of the 2 instances of reviews" in explained(stack, page, "reviews")
    assert "intentions of ratings in a ConfigMap in shop" in explained(stack, page, "ratings", check=False)
    # Without the splitter, both versions would answer too.
    splitter = shop.kubectl("get", "configmap/reviews-service-splitter", "--output=yaml")
    shop.kubectl("replace", "--filename=-", stdin=splitter.replace(": 50,", ": 100,", 1).replace(": 50,", ": 0,", 1))
    wait_for("the first version alone", lambda: [*pages(30)] == [min(ANSWERS)])
