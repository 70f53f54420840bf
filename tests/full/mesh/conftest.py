"""One stack for these tests, with two namespaces in the mesh."""

import pytest

from tests.support.consul import Consul
from tests.support.mesh import prepare
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools import toolchain
from tools.toolchain.parts import CONSUL_NFT_IMAGE

NAMESPACES = ["mesh", "books"]
SETTINGS = {
    # The transparent proxies of the other areas use iptables.
    "image": CONSUL_NFT_IMAGE,
    "clientNamespaces": NAMESPACES,
    "meshNamespaces": NAMESPACES,
    "registerPods": True,
    "teamRules": True,
    "serviceLogins": [
        "mesh/db",
        "mesh/web",
        "mesh/stock",
        "books/back",
        "books/either",
        "books/api",
        "books/api-preview",
    ],
    "intentions": {"stock": ["till"], "back": ["front"], "store": ["caller"], "http-store": ["caller"]},
}


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    prepare(cluster)
    cluster.load_image(toolchain.consul_image("consul-nft-image"))
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | SETTINGS)
    stack.up()
    return stack


@pytest.fixture(scope="package")
def mesh(stack):
    """Return a namespace of the Pod Security level `restricted`."""
    return Consul(stack.kubeconfig, "mesh")


@pytest.fixture(scope="package")
def books(stack):
    """Return a namespace that allows NET_ADMIN."""
    return Consul(stack.kubeconfig, "books")
