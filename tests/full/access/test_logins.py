"""Pods of other projects log in by their Kubernetes ServiceAccount."""

import json
import re
import time
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from consul_cluster import registration_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from tests.support.applications import account, application, instances, log_out_dead_pods, workload
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain

OUTPUTS_PAGE = PROJECT_DIR / "docs/reference/outputs.md"
LOGIN = (
    "consul login -method=shop_web -token-sink-file=/tmp/token "
    "-bearer-token-file=/var/run/secrets/kubernetes.io/serviceaccount/token"
)
READ_SELF = "consul acl token read -self -token-file=/tmp/token"


def caller(name: str, service_account: str, outputs: dict[str, Any]) -> dict[str, Any]:
    """Return a pod with the token of a ServiceAccount, and the address and the CA certificate of Consul's clients."""
    environment = {"CONSUL_HTTP_ADDR": outputs["clientAddress"], "CONSUL_CACERT": "/consul/ca.pem"}
    made = pod(name, IDLE, env=environment, volumes={"/consul": {"configMap": {"name": "consul-ca"}}})
    made["spec"] |= {"serviceAccountName": service_account, "automountServiceAccountToken": True}
    return made


@contextmanager
def namespace(stack: Stack, name: str) -> Generator[Consul]:
    """Create a namespace with the CA certificate in a ConfigMap, and delete it at the end."""
    made = Consul(stack.kubeconfig, name)
    made.kubectl("create", "namespace", name)
    try:
        made.kubectl("create", "configmap", "consul-ca", f"--from-literal=ca.pem={stack.outputs()['caCertificate']}")
        yield made
    finally:
        made.kubectl("delete", "namespace", name)


@pytest.fixture(scope="module")
def shops(stack: Stack) -> Iterator[tuple[Consul, Consul]]:
    """Yield two namespaces that may call Consul. In the first, the ServiceAccount `web` may log in."""
    callers = [*stack.settings["clientNamespaces"], "shop", "other-shop"]
    logins = {"clientNamespaces": callers, "serviceLogins": ["shop/web"], "registerPods": False}
    with stack.configured(stack.settings | logins):
        stack.up()
        with namespace(stack, "shop") as shop, namespace(stack, "other-shop") as other:
            yield shop, other
    stack.up()


def login_tokens(consul: Consul) -> list[dict[str, Any]]:
    """Return the tokens that pods got by a login."""
    tokens: list[dict[str, Any]] = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return [token for token in tokens if token.get("AuthMethod")]


def test_the_documented_pod_registers_itself_and_logs_out(shops: tuple[Consul, Consul], consul: Consul) -> None:
    shop, _ = shops
    section = OUTPUTS_PAGE.read_text().partition("\n## A login instead of a token\n")[2]
    _, manifest = re.findall(r"```yaml\n(.*?)```", section.partition("\n## ")[0], re.DOTALL)
    shop.kubectl("apply", "--filename=-", stdin=manifest.replace(".consul.svc", f".{consul.namespace}.svc"))
    wait_for("registered service", lambda: "web" in consul.consul("catalog", "services").split())
    (token,) = login_tokens(consul)
    assert (token["AuthMethod"], token["Description"]) == ("shop_web", 'token created via login: {"pod":"web"}')
    assert token["ServiceIdentities"] == [{"ServiceName": "web"}]
    shop.kubectl("delete", "--filename=-", stdin=manifest)
    assert "web" not in consul.consul("catalog", "services").split()
    assert login_tokens(consul) == []


def test_the_sidecar_works_without_the_policy(shops: tuple[Consul, Consul], consul: Consul) -> None:
    shop, _ = shops
    patch = consul.kubectl("get", "configmap", "consul-registration", "--output=jsonpath={.data.patch}")
    sidecar = registration_sidecar(namespace=consul.namespace, image=toolchain.CONSUL_IMAGE)
    assert json.loads(patch)["spec"]["template"]["spec"] == pod_additions(sidecar)
    with running(shop, account("web"), workload("Deployment", application("web", port="8080"))):
        shop.kubectl("patch", "deployment", "web", "--patch", patch)
        wait_for("instance", lambda: instances(consul, "web"))
    wait_for("logout", lambda: not login_tokens(consul))
    assert instances(consul, "web", "") == []


def test_tokens_end_with_their_pods_if_kubernetes_says_so(
    shops: tuple[Consul, Consul], stack: Stack, consul: Consul
) -> None:
    def log_in(name: str, options: str = "-meta pod=$HOSTNAME") -> str:
        shop.run(name, "sh", "-c", f"{LOGIN} {options}")
        token = wait_for("token", lambda: shop.run(name, "sh", "-c", f"{READ_SELF} -format=json"))
        return json.loads(token)["AccessorID"]

    def valid() -> set[str]:
        return {token["AccessorID"] for token in login_tokens(consul)}

    shop, _ = shops
    living, deleted, finished, replaced = (
        caller(name, "web", stack.outputs()) for name in ("living", "deleted", "finished", "replaced")
    )
    finished["spec"]["restartPolicy"] = "Never"
    with running(shop, account("web"), living, finished):
        with running(shop, deleted, replaced):
            ending = {log_in(name) for name in ("replaced", "deleted", "finished")}
            staying = {log_in("living"), log_in("deleted", ""), log_in("deleted", "-meta pod=shop/deleted")}
            # Longer than the clocks may differ.
            time.sleep(12)
            # No run of the CronJob gets in between.
            role = f"clusterrole/consul-logout:{consul.namespace}:consul"
            consul.kubectl("patch", role, "--patch", '{"rules": []}')
        try:
            shop.run("finished", "kill", "1", check=False)
            shop.kubectl("wait", "pod/finished", "--for=condition=Ready=false")
            assert "Cannot read the pod" in log_out_dead_pods(consul)
            assert valid() == ending | staying
        finally:
            stack.up()
        with running(shop, replaced):
            staying.add(log_in("replaced"))
            log_out_dead_pods(consul)
            assert valid() == staying
    for token in staying:
        consul.consul("acl", "token", "delete", f"-accessor-id={token}")


def test_only_the_listed_account_can_log_in(shops: tuple[Consul, Consul], stack: Stack, consul: Consul) -> None:
    shop, other = shops
    outputs = stack.outputs()
    # Consul takes this annotation for the ServiceAccount's name.
    renamed = account("renamed", **{"consul.hashicorp.com/service-name": "web"})
    with (
        running(shop, renamed, caller("renamed", "renamed", outputs)),
        running(other, account("web"), caller("web", "web", outputs)),
    ):
        assert "annotation lookup failed" in shop.run("renamed", "sh", "-c", LOGIN, check=False)
        assert "Permission denied" in other.run("web", "sh", "-c", LOGIN, check=False)
    assert login_tokens(consul) == []


def test_a_removed_entry_revokes_the_tokens(shops: tuple[Consul, Consul], stack: Stack, consul: Consul) -> None:
    shop, _ = shops
    with running(shop, account("web"), caller("web", "web", stack.outputs())):
        shop.run("web", "sh", "-c", LOGIN)
        wait_for("valid token", lambda: "web" in shop.run("web", "sh", "-c", READ_SELF))
        agents, declared = consul.uids(), stack.settings
        stack.preview("--expect-no-changes")
        consul_cluster(stack, "status", stack.name)
        stack.configure(declared | {"serviceLogins": []})
        stack.up()
        try:
            assert login_tokens(consul) == []
            assert "ACL not found" in shop.run("web", "sh", "-c", READ_SELF, check=False)
            register = "consul services register -name=web -token-file=/tmp/token"
            wait_for("refusal", lambda: "ACL not found" in shop.run("web", "sh", "-c", register, check=False))
            assert "ACL not found" in shop.run("web", "sh", "-c", LOGIN, check=False)
            assert consul.uids() == agents, "an agent was restarted"
        finally:
            stack.configure(declared)
            stack.up()
        shop.run("web", "sh", "-c", LOGIN)


def test_a_listed_name_belongs_to_its_namespace(shops: tuple[Consul, Consul], stack: Stack, consul: Consul) -> None:
    shop, other = shops
    stack.configure(stack.settings | {"registerPods": True})
    stack.up()
    web = (account("web"), application("web", port="8080"))
    renamed = account("renamed", **{"consul.hashicorp.com/service-name": "Web"})
    with running(shop, *web), running(other, *web, renamed, application("renamed", port="8080")):
        assert "initContainers" in shop.objects("pods", "--selector=app=web")[0]["spec"], "the update ended too early"
        for name in ("web", "renamed"):
            wait_for("refusal", lambda name=name: "may not log in" in other.kubectl("logs", name, "--all-containers"))
        found = wait_for("instance", lambda: instances(consul, "web"))
        assert {each["Service"]["Meta"]["k8s-namespace"] for each in found} == {"shop"}
