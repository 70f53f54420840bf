"""cert-manager issues and renews the agents' certificates, with the user's own CA."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from cryptography import x509

from tests.support.certificates import issuers, served
from tests.support.consul import Consul, wait_for
from tests.support.load import Load, judge
from tests.support.operations import consul_cluster, rotate
from tests.support.own_ca import OwnCa, own_ca
from tests.support.stack import Stack
from tools.devcluster.addons import CERT_MANAGER_NAMESPACE
from tools.devcluster.local_kubernetes import LocalKubernetes

ISSUER = "consul-ca"
SETTINGS: dict[str, Any] = {
    "environment": "development",
    "namespace": "issued",
    "storageNodes": ["node-1"],
    "serverReplicas": 1,
    "clientReplicas": 1,
}


@pytest.fixture(scope="module")
def own(cluster: LocalKubernetes) -> OwnCa:
    """Install cert-manager and a ClusterIssuer; return the CA with which it signs."""
    cluster.add_cert_manager()
    own = own_ca()
    cluster.kubectl.apply(cluster_issuer(ISSUER, own))
    return own


def cluster_issuer(name: str, own: OwnCa) -> list[dict[str, Any]]:
    """Return a ClusterIssuer that signs with a CA, and its Secret."""
    metadata = {"name": name, "namespace": CERT_MANAGER_NAMESPACE}
    data = {"tls.crt": own.chain, "tls.key": own.key}
    spec = {"ca": {"secretName": name}}
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data},
        {"apiVersion": "cert-manager.io/v1", "kind": "ClusterIssuer", "metadata": {"name": name}, "spec": spec},
    ]


@pytest.fixture(scope="module")
def issued(cluster: LocalKubernetes, own: OwnCa, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield an updated stack with one server and one client, whose certificates cert-manager issues."""
    stack = Stack(tmp_path_factory.mktemp("issued"), "issued", kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS | {"caCertificates": {"1": own.chain}, "caIssuers": {"1": ISSUER}})
    stack.up()
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")


def consul_of(stack: Stack) -> Consul:
    return Consul(stack.kubeconfig, SETTINGS["namespace"], stack.outputs()["managementToken"])


def serials(certificates: dict[str, x509.Certificate]) -> set[int]:
    return {certificate.serial_number for certificate in certificates.values()}


def test_cert_manager_issues_and_renews_without_an_update_or_a_restart(issued: Stack, own: OwnCa) -> None:
    consul = consul_of(issued)
    outputs = issued.outputs()
    assert (outputs["caCertificate"], outputs["serverCertificateExpiry"]) == (own.chain, "")
    assert issuers(consul) == {"CN=Example Intermediate"}
    assert "consul.pem" not in consul.secret("consul")
    agents, before = consul.uids(), served(consul)
    # As `cmctl renew` does.
    condition = {"type": "Issuing", "status": "True", "reason": "ManuallyTriggered", "message": "a test"}
    patch = json.dumps([{"op": "add", "path": "/status/conditions/-", "value": condition}])
    for name in ("consul", "consul-client"):
        consul.kubectl("patch", "certificate", name, "--subresource=status", "--type=json", f"--patch={patch}")
    wait_for("other certificates", lambda: not serials(before) & serials(served(consul)), 60)
    issued.preview("--expect-no-changes")
    renewed = served(consul)

    printed = consul_cluster(issued, *rotate(issued, "certificates"))
    assert "All 2 agents serve certificates with new keys, of the generation 2, at all ports" in printed
    assert not serials(renewed) & serials(served(consul))
    assert consul.uids() == agents
    issued.configure(issued.settings | {"certificateKeys": [2]})
    issued.preview("--expect-no-changes")


def test_cert_manager_adds_further_names_without_a_restart(issued: Stack) -> None:
    def have_the_name() -> bool:
        servers = (each for at, each in served(consul).items() if "client" not in at)
        names = (each.extensions.get_extension_for_class(x509.SubjectAlternativeName).value for each in servers)
        return all(x509.DNSName("consul.example.com") in each for each in names)

    consul = consul_of(issued)
    agents = consul.uids()
    issued.configure(issued.settings | {"serverDnsNames": ["consul.example.com"]})
    issued.up()
    wait_for("the name in the servers' certificate", have_the_name)
    assert consul.uids() == agents


def test_an_issuer_of_another_ca_is_refused_until_it_is_corrected(
    cluster: LocalKubernetes, issued: Stack, own: OwnCa
) -> None:
    consul, other = consul_of(issued), own_ca("Another CA")
    before = consul.secret("consul")
    cluster.kubectl.apply(cluster_issuer("another-ca", own))
    cas = {"caCertificates": {"1": own.chain, "2": other.chain}, "caIssuers": {"1": ISSUER, "2": "another-ca"}}
    with issued.configured(issued.settings | cas | {"caKeys": [1, 2]}):
        refused = issued.refused()
        assert "its certificates are not signed by the CA in caCertificates" in refused
    assert consul.secret("consul") == before
    issued.up()
    issued.preview("--expect-no-changes")

    issued.configure(issued.settings | cas | {"caKeys": [1, 2]})
    assert "its certificates are not signed by the CA in caCertificates" in issued.refused()
    cluster.kubectl.apply(cluster_issuer("another-ca", other))
    _, _, command = refused.partition("pulumi up --replace '")
    issued.up("--replace", command.partition("'")[0])
    assert issued.outputs()["caCertificate"] == own.chain + other.chain
    issued.preview("--expect-no-changes")


def test_a_rotation_to_cert_manager_loses_no_write(
    cluster: LocalKubernetes, own: OwnCa, tmp_path_factory: pytest.TempPathFactory, check_gap
) -> None:
    stack = Stack(tmp_path_factory.mktemp("going-over"), "going-over", kubeconfig=cluster.kubeconfig)
    three = {"storageNodes": ["node-1", "node-2", "node-3"], "serverReplicas": 3, "clientReplicas": 3}
    stack.configure(SETTINGS | {"namespace": "going-over"} | three)
    stack.up()
    consul = Consul(stack.kubeconfig, "going-over", stack.outputs()["managementToken"])
    signer = {"caCertificates": {"2": own.chain}, "caIssuers": {"2": ISSUER}}
    with Load(consul, stack.outputs()["caCertificate"]) as load:
        stack.configure(stack.settings | signer | {"caKeys": [1, 2]})
        stack.up()
        load.trust(stack.outputs()["caCertificate"])
        assert "All 6 agents trust CA 2 alone" in consul_cluster(stack, *rotate(stack, "ca"))
        assert issuers(consul) == {"CN=Example Intermediate"}
    judge(load.history)
    # The second step of the rotation restarts all agents. Two runs measured 1.7 s and 2.0 s; the cause is not known.
    check_gap(load.longest_gap(), 3)
    stack.pulumi("destroy", "--yes", "--skip-preview")
