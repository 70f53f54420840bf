"""cert-manager with the user's own CA, and a stack that begins with the built-in CA."""

import pytest

from tests.support.fixtures import cluster, consul
from tests.support.local_kubernetes import created_stack
from tests.support.own_ca import own_ca
from tests.support.settings import E2E_NAMESPACE
from tools.devcluster.addons import CERT_MANAGER_NAMESPACE

ISSUER = "consul-ca"


def cluster_issuer(name, own):
    """Return a ClusterIssuer that signs with a CA, and its Secret."""
    metadata = {"name": name, "namespace": CERT_MANAGER_NAMESPACE}
    data = {"tls.crt": own.chain, "tls.key": own.key}
    spec = {"ca": {"secretName": name}}
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data},
        {"apiVersion": "cert-manager.io/v1", "kind": "ClusterIssuer", "metadata": {"name": name}, "spec": spec},
    ]


@pytest.fixture(scope="package")
def own(cluster):
    """Install cert-manager and a ClusterIssuer; return the CA with which it signs."""
    cluster.add_cert_manager()
    own = own_ca()
    cluster.kubectl.apply(cluster_issuer(ISSUER, own))
    return own


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    nodes = ["node-1", "node-2", "node-3"]
    return created_stack(
        cluster,
        tmp_path_factory.mktemp("stack"),
        {"environment": "development", "namespace": E2E_NAMESPACE, "storageNodes": nodes},
    )
