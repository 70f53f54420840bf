"""cert-manager issues and renews the agents' certificates, with the user's own CA."""

import json
from typing import Any

import pytest
from cryptography import x509

from tests.release.issuers.conftest import ISSUER, cluster_issuer
from tests.support.certificates import issuers, served
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster, rotate
from tests.support.own_ca import OwnCa, own_ca
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

SETTINGS: dict[str, Any] = {
    "environment": "development",
    "namespace": "issued",
    "storageNodes": ["node-1"],
    "serverReplicas": 1,
    "clientReplicas": 1,
}


@pytest.fixture(scope="module")
def issued(cluster: LocalKubernetes, own: OwnCa, tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return an updated stack with one server and one client, whose certificates cert-manager issues."""
    stack = Stack(tmp_path_factory.mktemp("issued"), "issued", kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS | {"caCertificates": {"1": own.chain}, "caIssuers": {"1": ISSUER}})
    stack.up()
    return stack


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
    issued.configure(issued.settings | cas | {"caKeys": [1, 2]})
    refused = issued.refused()
    assert "not signed by the CA in caCertificates" in refused
    assert consul.secret("consul") == before

    cluster.kubectl.apply(cluster_issuer("another-ca", other))
    _, _, command = refused.partition("pulumi up --replace '")
    issued.up("--replace", command.partition("'")[0])
    assert issued.outputs()["caCertificate"] == own.chain + other.chain
