"""One stack with two namespaces in the mesh. Each file starts its pods at once, and test_7_updates.py ends the mesh."""

import re

import pytest
import yaml

from tests.support.consul import Consul
from tests.support.fixtures import cluster, consul
from tests.support.local_kubernetes import created_stack
from tests.support.mesh import STORES, entries_of, prepare
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain
from tools.devcluster.faults import prefer_enforcers
from tools.toolchain.parts import CONSUL_NFT_IMAGE

NAMESPACES = ["mesh", "books"]
OWNED = {
    "mesh": "db web stock shop queue store http-store caller till echo holder catalog reader other team thief",
    "books": "back front api api-preview shopper",
}
SETTINGS = {key: E2E_DEVELOPMENT[key] for key in ("environment", "namespace", "storageNodes")} | {
    # This image has nft, and the default one has iptables.
    "image": CONSUL_NFT_IMAGE,
    "clientNamespaces": NAMESPACES,
    "meshNamespaces": NAMESPACES,
    "registerPods": True,
    "registerServices": True,
    "teamRules": True,
    "serviceLogins": [f"{namespace}/{name}" for namespace, names in OWNED.items() for name in names.split()],
    "intentions": {name: ["caller"] for name in ("shop", "queue", *STORES.values())}
    | {"stock": ["till"], "back": ["front"], "echo": ["holder"]},
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
    "chartNamespace": "consul-gateways",
}


def entries_of_the_manual():
    """Return the examples of three pages. The teams own `db` and `api`, so these become `queue` and `catalog`."""
    page = (PROJECT_DIR / "docs/how-to/addons/workloads.md").read_text()
    members = yaml.safe_load(re.findall("consul-cluster:configEntries:(.*?)```", page, re.DOTALL)[0])
    text = yaml.safe_dump([*members, *entries_of("upstreams.md"), *entries_of("intentions.md")])
    return yaml.safe_load(re.sub(r"\bapi\b", "catalog", re.sub(r"\bdb\b", "queue", text)))


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    prepare(cluster)
    prefer_enforcers(cluster)
    cluster.load_image(toolchain.consul_image("consul-nft-image"))
    http = {"Kind": "service-defaults", "Name": "http-store", "Protocol": "http"}
    return created_stack(
        cluster, tmp_path_factory.mktemp("stack"), SETTINGS | {"configEntries": [http, *entries_of_the_manual()]}
    )


@pytest.fixture(scope="package")
def mesh(stack):
    """Return a namespace of the Pod Security level `restricted`."""
    return Consul(stack.kubeconfig, "mesh")


@pytest.fixture(scope="package")
def books(stack):
    """Return a namespace that allows NET_ADMIN."""
    return Consul(stack.kubeconfig, "books")


@pytest.fixture(scope="module", autouse=True)
def cleanup(mesh, books):
    """Delete the pods and the rules of a file. A pod in the mesh needs 7 s to stop, so the next file does not wait."""
    yield
    for namespace in (mesh, books):
        namespace.kubectl("delete", "deployments,statefulsets,pods", "--all", "--ignore-not-found", "--wait=false")
        namespace.kubectl("delete", "configmaps", "--selector=consul-cluster/rules")
