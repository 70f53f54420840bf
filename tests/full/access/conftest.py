"""The files run in the order of their numbers, and no change is undone.

The stack begins without `registerPods`, because logins and the sidecar must also work without the admission policy.
"""

import json
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.full.access.callers import NAMESPACE, TOKENS, log_in
from tests.full.access.s3 import SNAPSHOTS, start_s3
from tests.support.applications import WEB_SERVER, account
from tests.support.consul import Consul
from tests.support.fixtures import apps, cluster, consul
from tests.support.local_kubernetes import created_stack
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.settings import E2E_DEVELOPMENT

# The CRDs of the Prometheus Operator.
DEFINITIONS = Path(__file__).parents[2] / "support" / "prometheus_operator.yaml"

LOGINS = ["missing/vault", "shop/shared", "bank/shared"]
SETTINGS = E2E_DEVELOPMENT | {
    "clientNamespaces": [NAMESPACE, "shop", "bank", "apps", "missing"],
    "accessTokens": TOKENS,
    "serviceLogins": ["shop/web", *LOGINS],
    "serviceMetadata": {"consul-ui": {"annotations": {"example.com/hostname": "consul.example.com"}}},
    "registerServices": True,
    "externalServices": {
        "billing": ["billing.example.com:443", "[fd00::5]:443"],
        "named": ["kubernetes.default.svc.cluster.local:443"],
    },
    "monitoring": "operator",
    "monitoringNamespace": "prometheus",
}

# What the fixture `change` sets. It revokes the login shop/web and the service token web.
CHANGES = SNAPSHOTS | {
    "registerPods": True,
    "serviceLogins": LOGINS,
    "serviceTokens": ["api"],
    "serviceNamespaceSuffix": True,
    "validateServices": False,
}


@pytest.fixture(scope="package")
def database(cluster):
    """Yield the address of a web server outside `clientNamespaces`."""
    elsewhere = Consul(cluster.kubeconfig, "default")
    with running(elsewhere, pod("database", WEB_SERVER)):
        yield elsewhere.address("database")


@pytest.fixture(scope="package")
def stack(cluster, database, tmp_path_factory):
    cluster.kubectl.apply_files([DEFINITIONS])
    cluster.kubectl.run("wait", "--for=condition=Established", f"--filename={DEFINITIONS}")
    return created_stack(cluster, tmp_path_factory.mktemp("stack"), SETTINGS | {"checkAddresses": [f"{database}/32"]})


def namespace(stack, name):
    """Create a namespace with the CA certificate in a ConfigMap."""
    made = Consul(stack.kubeconfig, name)
    made.kubectl("create", "namespace", name)
    made.kubectl("create", "configmap", "consul-ca", f"--from-literal=ca.pem={stack.outputs()['caCertificate']}")
    return made


@pytest.fixture(scope="package")
def callers(stack):
    """Yield a namespace that may call Consul, with the pod `caller`."""
    callers = namespace(stack, NAMESPACE)
    environment = {"CONSUL_HTTP_ADDR": stack.outputs()["clientAddress"]}
    volumes = {"/consul": {"configMap": {"name": "consul-ca"}}}
    with running(callers, pod("caller", IDLE, env=environment, volumes=volumes)):
        yield callers


@pytest.fixture(scope="package")
def shop(stack):
    return namespace(stack, "shop")


@pytest.fixture(scope="package")
def bank(stack):
    return restricted_namespace(stack.kubeconfig, "bank")


class Before(NamedTuple):
    """The agents before the update with CHANGES, and the two tokens that it revokes."""

    agents: dict[str, str]
    login_token: str
    service_token: str


@pytest.fixture(scope="package")
def change(cluster, stack, callers, shop):
    """Update the stack with CHANGES. The update also saves a first snapshot and tests it, or fails."""
    start_s3(cluster)
    with running(shop, account("web")):
        login_token = json.loads(log_in(callers, "shop_web", shop, "web")[0])["SecretID"]
    agents = Consul(stack.kubeconfig, stack.settings["namespace"]).uids()
    before = Before(agents, login_token, stack.outputs()["serviceTokens"]["web"])
    stack.configure(stack.settings | CHANGES)
    stack.up()
    return before
