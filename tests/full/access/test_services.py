"""Annotated Services and external services are in the catalog: docs/how-to/addons/services.md."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_cluster.addons.syncs.program.services.name_owners import MERGED_LOOKUP
from tests.support.applications import account, application, instances, tried
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import restricted_namespace, running
from tests.support.services import addresses, apply, endpoints, service, sync_pods
from tests.support.sites import explained, site
from tests.support.stack import PROJECT_DIR, Stack
from tools.devcluster import faults

WRONG = [
    *(("service", name) for name in ("consul", "vault", "a.b", "no", "billing")),
    *(("port", "8080"), ("address", "load-balancer"), ("meta", "team"), ("meta", "a=1,a=2")),
]
NAMED_PORT = {"port": 80, "targetPort": "http"}

SETTINGS = {
    "clientNamespaces": ["shop", "bank", "missing"],
    "registerServices": True,
    "serviceLogins": ["missing/vault", "shop/shared", "bank/shared"],
    "externalServices": {
        "billing": ["billing.example.com:443", "[fd00::5]:443"],
        "named": ["kubernetes.default.svc.cluster.local:443"],
    },
}


@pytest.fixture(scope="module")
def shop(stack: Stack) -> Iterator[Consul]:
    before = stack.settings
    stack.configure(before | SETTINGS)
    stack.up()
    yield restricted_namespace(stack.kubeconfig, "shop")
    stack.configure(before)
    stack.up()


@pytest.fixture(scope="module")
def bank(shop: Consul) -> Consul:
    return restricted_namespace(shop.kubeconfig, "bank")


@pytest.fixture(scope="module")
def without_policy(stack, shop):
    stack.configure(stack.settings | {"validateServices": False})
    stack.up()


def test_the_example_follows_its_pods(stack: Stack, shop: Consul, consul: Consul) -> None:
    example = ("--filename", str(PROJECT_DIR / "examples" / "services"))
    shop.kubectl("apply", *example)
    shop.kubectl("rollout", "status", "deployment/cart")
    pods = sorted(f"{each['status']['podIP']}:8080" for each in shop.objects("pods", "--selector=app=cart"))
    wait_for("both pods", lambda: addresses(consul, "cart") == pods, 10)
    assert "2 of the 2 instances of cart in shop are healthy" in explained(stack, "shop/service/cart")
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


def test_no_pod_gets_the_name_of_an_external_service(shop, consul):
    with running(shop, account("billing")):
        assert "externalServices reserves it" in tried(shop, application("billing", port="80"))
        login = json.dumps({"AuthMethod": "shop_", "BearerToken": shop.kubectl("create", "token", "billing").strip()})
        said = consul.run("consul-0", "curl", "--silent", "--data", "@-", "127.0.0.1:8500/v1/acl/login", stdin=login)
        assert "Permission denied" in said


def test_pods_whose_name_becomes_external_are_reported(stack, shop, consul):
    taken = {"externalServices": SETTINGS["externalServices"] | {"early": ["192.168.0.9:80"]}}
    with running(shop, account("early"), site("early", port="8080")), stack.configured(stack.settings | taken):
        wait_for("instance", lambda: addresses(consul, "early"))
        assert "externalServices.early: pods use this name too" in stack.preview()
        stack.up()
        merged = "early has instances in the namespace shop and in externalServices, so"
        assert merged in consul_cluster(stack, "status", stack.name, check=False)
        assert merged in explained(stack, "shop/early", check=False)


def test_an_instance_with_a_host_name_resolves(shop, consul):
    address = consul.kubectl("get", "service/kubernetes", "--namespace=default", "--output=jsonpath={.spec.clusterIP}")
    for agent in ("consul-0", "consul-client-0"):
        assert f"Address: {address}" in consul.run(
            agent, "nslookup", "-type=a", "named.service.consul", "127.0.0.1:8600"
        )


def test_a_name_in_two_namespaces_is_reported_unless_it_is_shared_or_has_a_suffix(stack, shop, bank, consul):
    def lookups():
        ask = ("curl", "--silent", "--header", "@-", "127.0.0.1:8500/v1/agent/metrics")
        return MERGED_LOOKUP in consul.run(consul.leader(), *ask, stdin=f"X-Consul-Token: {consul.token}")

    both = (service("api"), endpoints("api", True), service("db", service="shared"), endpoints("db", True))
    with running(shop, *both), running(bank, *both):
        wait_for("instances", lambda: len(addresses(consul, "api") + addresses(consul, "shared")) == 4, 10)
        merged = "api has instances in the namespaces bank and shop, so"
        assert merged in explained(stack, "shop/service/api", check=False)
        assert "as serviceLogins declares" in explained(stack, "shop/service/db")
        said = consul_cluster(stack, "status", stack.name, check=False)
        assert (merged in said, "shared has" in said) == (True, False)
        wait_for("lookup for the alert", lookups)
        with stack.configured(stack.settings | {"serviceNamespaceSuffix": True}):
            stack.up()
            assert [len(addresses(consul, name)) for name in ("api", "api-shop", "api-bank", "shared")] == [0, 1, 1, 2]
            assert "No problems" in consul_cluster(stack, "status", stack.name)
            assert "a shorter name than" in tried(shop, service("web"), name="a" * 60)
    stack.up()


def test_without_the_policy_a_wrong_annotation_changes_nothing(stack, shop, consul, without_policy):
    with running(shop, service("web"), endpoints("web", True)):
        before = wait_for("instance", lambda: addresses(consul, "web"), 10)
        for key, value in WRONG:
            apply(shop, service("web", **{key: value}))
            refusal = f'annotation consul-cluster/{key} = "{value}" cannot be used'
            wait_for("refusal", lambda said=refusal: said in explained(stack, "shop/service/web", check=False))
            assert (addresses(consul, "web"), addresses(consul, "vault", "")) == (before, [])
        assert refusal in consul_cluster(stack, "status", stack.name, check=False)
    wait_for("no instance", lambda: not addresses(consul, "web", ""), 10)


def test_a_restarted_sync_remembers_a_service_without_instances(cluster, stack, shop, consul, without_policy):
    def reported():
        return 'port = "8080" cannot be used' in explained(stack, "shop/service/web", check=False)

    def restarted():
        states = [pod["status"]["containerStatuses"][0] for pod in sync_pods(consul).values()]
        return [each["restartCount"] > 0 and each["ready"] for each in states] == [True, True]

    with running(shop, service("web", port="8080")):
        wait_for("refusal", reported)
        for pod in sync_pods(consul):
            faults.kill(cluster, consul.namespace, pod)
        wait_for("restarts", restarted)
        assert reported()


def test_the_catalog_catches_up_after_a_restore(stack: Stack, shop: Consul, consul: Consul, tmp_path: Path) -> None:
    with running(shop, service("web"), endpoints("web", True, False)):
        wait_for("instance", lambda: addresses(consul, "web"), 10)
        consul_cluster(stack, "snapshot", stack.name, tmp_path / "old.snap")
        apply(shop, endpoints("web", False, True))
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"], 10)
        consul_cluster(stack, "restore", stack.name, tmp_path / "old.snap", "--yes")
        wait_for("other instance", lambda: addresses(consul, "web") == ["192.168.0.2:8080"], 40)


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


def test_a_namespace_that_gets_429_delays_no_other(shop, bank, consul):
    common = {"apiVersion": "flowcontrol.apiserver.k8s.io/v1", "metadata": {"name": "refuse"}}
    nothing = {"nominalConcurrencyShares": 0, "borrowingLimitPercent": 0, "limitResponse": {"type": "Reject"}}
    level = common | {"kind": "PriorityLevelConfiguration", "spec": {"type": "Limited", "limited": nothing}}
    rule = {
        "subjects": [
            {"kind": "ServiceAccount", "serviceAccount": {"namespace": consul.namespace, "name": "consul-sync"}}
        ],
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["bank"]}],
    }
    schema = common | {
        "kind": "FlowSchema",
        "spec": {"priorityLevelConfiguration": {"name": "refuse"}, "rules": [rule]},
    }
    names = [f"vault{number}" for number in range(10)]
    refused = [each for name in names for each in (service(name), endpoints(name, True))]
    with running(bank, *refused), running(shop, service("web"), endpoints("web", False)):
        wait_for("instances", lambda: all(addresses(consul, name) for name in names))
        with running(consul, level, schema):
            time.sleep(2)
            apply(bank, *(endpoints(name, True, True) for name in names))
            apply(shop, endpoints("web", True))
            wait_for("instance", lambda: addresses(consul, "web"), 10)
            assert "429" in consul.kubectl("logs", "--selector=app.kubernetes.io/name=consul-sync")
            assert all(addresses(consul, name) for name in names)
        wait_for("second instances", lambda: all(len(addresses(consul, name)) == 2 for name in names), 10)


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
    assert consul.consul("kv", "get", "-recurse", "consul-cluster/") == ""
