"""Annotated Services and external services are in the catalog: docs/how-to/addons/services.md."""

import json

from tests.support.applications import instances
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import running
from tests.support.services import addresses, apply, endpoints, service
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR, Stack


def test_the_example_follows_its_pods(stack: Stack, bank: Consul, consul: Consul) -> None:
    example = ("--filename", str(PROJECT_DIR / "examples" / "services"))
    bank.kubectl("apply", *example)
    bank.kubectl("rollout", "status", "deployment/cart")
    pods = sorted(f"{each['status']['podIP']}:8080" for each in bank.objects("pods", "--selector=app=cart"))
    wait_for("both pods", lambda: addresses(consul, "cart") == pods)
    assert "2 of the 2 instances of cart in bank are healthy" in explained(stack, "bank/service/cart")
    bank.kubectl("delete", *example)
    wait_for("no instance", lambda: not addresses(consul, "cart", ""))


def test_instances_follow_readiness_and_annotations(shop: Consul, consul: Consul) -> None:
    with running(shop, service("web"), endpoints("web", True, False)):
        wait_for("instance", lambda: addresses(consul, "web") == ["192.168.0.1:8080"])
        apply(shop, endpoints("web", False, True))
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"])
        apply(shop, service("web", service=" Site\n", port="81", tags="a, b", meta="team=x"))
        wait_for("new name", lambda: addresses(consul, "site") == ["192.168.0.2:8081"])
        (found,) = (each["Service"] for each in instances(consul, "site"))
        assert (found["Tags"], found["Meta"]["team"], addresses(consul, "web", "")) == (["a", "b"], "x", [])


def test_a_load_balancer_is_registered_by_its_address(shop: Consul, consul: Consul) -> None:
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"hostname": "lb.example.com"}]}}})
    with running(shop, service("edge", "LoadBalancer", address="load-balancer"), endpoints("edge", True, False)):
        shop.kubectl("patch", "service/edge", "--subresource=status", "--type=merge", f"--patch={status}")
        wait_for("instance", lambda: addresses(consul, "edge") == ["lb.example.com:80"])
        apply(shop, endpoints("edge", False))
        wait_for("critical instance", lambda: not addresses(consul, "edge") and addresses(consul, "edge", ""))


def test_external_services_are_registered_and_a_host_name_resolves(consul):
    assert addresses(consul, "billing") == ["billing.example.com:443", "fd00::5:443"]
    address = consul.kubectl("get", "service/kubernetes", "--namespace=default", "--output=jsonpath={.spec.clusterIP}")
    for agent in ("consul-0", "consul-client-0"):
        assert f"Address: {address}" in consul.run(
            agent, "nslookup", "-type=a", "named.service.consul", "127.0.0.1:8600"
        )


def test_a_name_in_two_namespaces_is_reported_unless_it_is_shared(stack, shop, bank, consul):
    """These Services stay for the later files."""
    for namespace in (shop, bank):
        apply(namespace, service("api"), endpoints("api", True), service("db", service="shared"), endpoints("db", True))
    wait_for("instances", lambda: len(addresses(consul, "api") + addresses(consul, "shared")) == 4)
    merged = "api has instances in the namespaces"
    assert merged in explained(stack, "shop/service/api", check=False)
    said = consul_cluster(stack, "status", stack.name, check=False)
    assert (merged in said, "shared has" in said) == (True, False)
