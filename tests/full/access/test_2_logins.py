"""Pods of other projects log in by their Kubernetes ServiceAccount."""

import json
import re
import time
from typing import Any

from consul_cluster import registration_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from tests.full.access.callers import log_in
from tests.support.applications import account, application, instances, log_out_dead_pods, workload
from tests.support.consul import Consul, wait_for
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


def login_tokens(consul: Consul) -> list[dict[str, Any]]:
    """Return the tokens that pods got by a login."""
    tokens: list[dict[str, Any]] = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return [token for token in tokens if token.get("AuthMethod")]


def test_the_documented_pod_registers_itself_and_logs_out(shop: Consul, consul: Consul) -> None:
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


def test_the_sidecar_works_without_the_policy(shop: Consul, consul: Consul) -> None:
    patch = consul.kubectl("get", "configmap", "consul-registration", "--output=jsonpath={.data.patch}")
    sidecar = registration_sidecar(namespace=consul.namespace, image=toolchain.CONSUL_IMAGE)
    assert json.loads(patch)["spec"]["template"]["spec"] == pod_additions(sidecar)
    with running(shop, account("web"), workload("Deployment", application("web", port="8080"))):
        shop.kubectl("patch", "deployment", "web", "--patch", patch)
        wait_for("instance", lambda: instances(consul, "web"))
    wait_for("logout", lambda: not login_tokens(consul))
    assert instances(consul, "web", "") == []


def test_tokens_end_with_their_pods_if_kubernetes_says_so(shop: Consul, stack: Stack, consul: Consul) -> None:
    def logged_in(name: str, options: str = "-meta pod=$HOSTNAME") -> str:
        shop.run(name, "sh", "-c", f"{LOGIN} {options}")
        token = wait_for("token", lambda: shop.run(name, "sh", "-c", f"{READ_SELF} -format=json"))
        return json.loads(token)["AccessorID"]

    def valid() -> set[str]:
        return {token["AccessorID"] for token in login_tokens(consul)}

    living, deleted, finished, replaced = (
        caller(name, "web", stack.outputs()) for name in ("living", "deleted", "finished", "replaced")
    )
    finished["spec"]["restartPolicy"] = "Never"
    with running(shop, account("web"), living, finished):
        with running(shop, deleted, replaced):
            ending = {logged_in(name) for name in ("replaced", "deleted", "finished")}
            staying = {logged_in("living"), logged_in("deleted", ""), logged_in("deleted", "-meta pod=shop/deleted")}
            # Longer than the clocks may differ.
            time.sleep(12)
            # No run of the CronJob gets in between.
            role = f"clusterrole/consul-logout:{consul.namespace}:consul"
            rules = json.dumps({"rules": json.loads(consul.kubectl("get", role, "--output=json"))["rules"]})
            consul.kubectl("patch", role, "--patch", '{"rules": []}')
        try:
            shop.run("finished", "kill", "1", check=False)
            shop.kubectl("wait", "pod/finished", "--for=condition=Ready=false")
            assert "Cannot read the pod" in log_out_dead_pods(consul)
            assert valid() == ending | staying
        finally:
            consul.kubectl("patch", role, "--patch", rules)
        with running(shop, replaced):
            staying.add(logged_in("replaced"))
            log_out_dead_pods(consul)
            assert valid() == staying
    for token in staying:
        consul.consul("acl", "token", "delete", f"-accessor-id={token}")


def test_an_account_cannot_take_the_name_of_a_listed_one(shop, callers):
    # Consul takes this annotation for the ServiceAccount's name.
    with running(shop, account("renamed", **{"consul.hashicorp.com/service-name": "web"})):
        assert "annotation lookup failed" in log_in(callers, "shop_web", shop, "renamed")[0]
