"""Annotated Services and external services are in the catalog: docs/services.md."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.applications import account, instances, tried
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import restricted_namespace, running
from tests.support.services import addresses, apply, endpoints, service
from tests.support.sites import explained, site
from tests.support.stack import PROJECT_DIR, Stack

WRONG = [
    *(("service", name) for name in ("consul", "vault", "a.b", "no")),
    *(("port", "8080"), ("address", "load-balancer"), ("meta", "team")),
]
NAMED_PORT = {"port": 80, "targetPort": "http"}

SETTINGS = {
    "clientNamespaces": ["shop", "missing"],
    "registerServices": True,
    "serviceLogins": ["missing/vault"],
    "externalServices": {"billing": ["billing.example.com:443", "[fd00::5]:443"]},
}


@pytest.fixture(scope="module")
def shop(stack: Stack) -> Iterator[Consul]:
    before = stack.settings
    stack.configure(before | SETTINGS)
    stack.up()
    yield restricted_namespace(stack.kubeconfig, "shop")
    stack.configure(before)
    stack.up()


def test_the_example_follows_its_pods(stack: Stack, shop: Consul, consul: Consul) -> None:
    example = ("--filename", str(PROJECT_DIR / "examples" / "services"))
    shop.kubectl("apply", *example)
    shop.kubectl("rollout", "status", "deployment/cart")
    pods = sorted(f"{each['status']['podIP']}:8080" for each in shop.objects("pods", "--selector=app=cart"))
    wait_for("both pods", lambda: addresses(consul, "cart") == pods, 10)
    assert "2 of the 2 instances of cart are healthy" in explained(stack, "shop/service/cart")
    shop.kubectl("delete", *example)
    wait_for("no instance", lambda: not addresses(consul, "cart", ""), 10)


def test_instances_follow_readiness_and_annotations(shop: Consul, consul: Consul) -> None:
    with running(shop, service("web"), endpoints("web", True, False)):
        wait_for("instance", lambda: addresses(consul, "web") == ["192.168.0.1:8080"], 10)
        apply(shop, endpoints("web", False, True))
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"], 10)
        apply(shop, service("web", service=" Site\n", port="81", tags="a, b", meta="team=x"))
        wait_for("new name", lambda: addresses(consul, "site") == ["192.168.0.2:8081"], 10)
        (found,) = (each["Service"] for each in instances(consul, "site"))
        assert (found["Tags"], found["Meta"]["team"], addresses(consul, "web", "")) == (["a", "b"], "x", [])


def test_a_load_balancer_is_registered_by_its_address(shop: Consul, consul: Consul) -> None:
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"hostname": "lb.example.com"}]}}})
    with running(shop, service("edge", "LoadBalancer", address="load-balancer"), endpoints("edge", True, False)):
        shop.kubectl("patch", "service/edge", "--subresource=status", "--type=merge", f"--patch={status}")
        wait_for("instance", lambda: addresses(consul, "edge") == ["lb.example.com:80"], 10)
        apply(shop, endpoints("edge", False))
        wait_for("critical instance", lambda: not addresses(consul, "edge") and addresses(consul, "edge", ""), 10)


@pytest.mark.parametrize(("key", "value"), WRONG)
def test_a_wrong_annotation_is_refused(shop: Consul, key: str, value: str) -> None:
    assert f'annotation consul-cluster/{key} = "{value}" cannot be used' in tried(shop, service("web", **{key: value}))


def test_other_mistakes_are_named(shop: Consul) -> None:
    alias = service("web") | {"spec": {"type": "ExternalName", "externalName": "example.com"}}
    assert "use the setting externalServices" in tried(shop, alias)
    assert 'service = "true" cannot be used' in tried(shop, service("web"), name="vault")
    assert "consul-cluster/tag is ignored" in tried(shop, service("web", tag="a"))
    unmarked = service("web", port="80")
    del unmarked["metadata"]["annotations"]["consul-cluster/service"]
    assert "is not registered with Consul" in tried(shop, unmarked)


def test_components_with_one_service_account_become_two_services(shop: Consul, consul: Consul) -> None:
    parts = {name: site(name, account="suite") for name in ("frontend", "history")}
    services = [service(name) | {"spec": {"selector": {"part": name}, "ports": [NAMED_PORT]}} for name in parts]
    for name, made in parts.items():
        made["metadata"]["labels"]["part"] = name
    with running(shop, account("suite"), *parts.values(), *services):
        for name in parts:
            assert wait_for(name, lambda name=name: addresses(consul, name), 10) == [f"{shop.address(name)}:8080"]


def test_without_the_policy_a_wrong_annotation_changes_nothing(stack: Stack, shop: Consul, consul: Consul) -> None:
    stack.configure(stack.settings | {"validateServices": False})
    stack.up()
    with running(shop, service("web"), endpoints("web", True)):
        before = wait_for("instance", lambda: addresses(consul, "web"), 10)
        for key, value in WRONG:
            apply(shop, service("web", **{key: value}))
            refusal = f'annotation consul-cluster/{key} = "{value}" cannot be used'
            wait_for("refusal", lambda said=refusal: said in explained(stack, "shop/service/web", check=False))
            assert (addresses(consul, "web"), addresses(consul, "vault", "")) == (before, [])
        assert refusal in consul_cluster(stack, "status", stack.name, check=False)
    wait_for("no instance", lambda: not addresses(consul, "web", ""), 10)


def test_the_catalog_catches_up_after_a_restore(stack: Stack, shop: Consul, consul: Consul, tmp_path: Path) -> None:
    with running(shop, service("web"), endpoints("web", True, False)):
        wait_for("instance", lambda: addresses(consul, "web"), 10)
        consul_cluster(stack, "snapshot", stack.name, tmp_path / "old.snap")
        apply(shop, endpoints("web", False, True))
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"], 10)
        consul_cluster(stack, "restore", stack.name, tmp_path / "old.snap", "--yes")
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"], 40)


def test_a_thousand_endpoints_are_written_once_and_repaired(shop: Consul, consul: Consul) -> None:
    def indexes() -> set[int]:
        return {each["ModifyIndex"] for each in consul.api("health/node/consul-sync")}

    with running(shop, service("many"), *(endpoints("many", *[True] * 100, part=part) for part in range(10))):
        wait_for("instances", lambda: len(addresses(consul, "many")) == 1000)
        before = indexes()
        time.sleep(35)
        assert indexes() == before
        check = {"Node": "consul-sync", "Address": "127.0.0.1", "Check": {"Name": "of somebody else"}}
        consul.api("catalog/register", "--request", "PUT", "--data", json.dumps(check))
        wait_for("end of the check", lambda: len(addresses(consul, "many")) == 1000)
        consul.api("catalog/deregister", "--request", "PUT", "--data", json.dumps({"Node": "consul-sync"}))
        wait_for("instances", lambda: len(addresses(consul, "many")) == 1000)


def test_nothing_is_deleted_while_kubernetes_refuses(stack: Stack, shop: Consul, consul: Consul) -> None:
    role = "clusterrole/consul-sync:" + consul.namespace + ":consul"
    rules = json.dumps({"rules": json.loads(consul.kubectl("get", role, "--output=json"))["rules"]})
    with running(shop, service("web"), endpoints("web", True)):
        before = wait_for("instance", lambda: addresses(consul, "web"), 10)
        consul.kubectl("patch", role, "--type=merge", '--patch={"rules": []}')
        apply(shop, endpoints("web", True, True))
        wait_for("problem", lambda: "is not ready" in explained(stack, "shop/service/web", check=False), 90)
        assert addresses(consul, "web") == before
        consul.kubectl("patch", role, "--type=merge", f"--patch={rules}")
        wait_for("second instance", lambda: len(addresses(consul, "web")) == 2, 10)


def test_the_instances_go_with_the_settings(stack: Stack, shop: Consul, consul: Consul) -> None:
    assert addresses(consul, "billing") == ["billing.example.com:443", "fd00::5:443"]
    with running(shop, service("web"), endpoints("web", True)):
        wait_for("instance", lambda: addresses(consul, "web"), 10)
        stack.configure(stack.settings | {"registerServices": False})
        stack.up()
        assert (addresses(consul, "web", ""), len(addresses(consul, "billing"))) == ([], 2)
    stack.configure(stack.settings | {"externalServices": {}})
    stack.up()
    assert "consul-sync" not in consul.consul("catalog", "nodes")
