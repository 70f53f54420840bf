"""The resources of a cluster with the user's own CA: with its private key, or with cert-manager."""

import base64
import json
from typing import Any

import pulumi
import pytest
from cryptography.x509 import load_pem_x509_certificate
from pulumi.runtime.rpc import is_rpc_secret, unwrap_rpc_secret

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.trust import cert_manager
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import GivenCa, given_cas
from tests.support import graph
from tests.support.graph import Inputs, Recorder, declare, development, production, stash
from tests.support.own_ca import DAY, NOW, ca, chained, own_ca
from tests.support.secrets import shows

OWN = own_ca()
INTERMEDIATE = OWN.chain.removesuffix(OWN.root)
GIVEN: dict[str, Any] = {"ca_certificates": {"1": OWN.chain}, "ca_private_keys": {"1": OWN.key}}
ISSUED: dict[str, Any] = {"ca_certificates": {"1": OWN.chain}, "ca_issuers": {"1": "consul-ca"}}


@pytest.fixture(autouse=True)
def trial(monkeypatch: pytest.MonkeyPatch) -> list[tuple[bytes, str, str]]:
    """Accept each trial certificate of an issuer; return those that were checked, with the unit and the URI."""
    checked: list[tuple[bytes, str, str]] = []

    def accept(pem: bytes, _ca: GivenCa, _names: list[str], unit: str, uri: str) -> str:
        checked.append((pem, unit, uri))
        return ""

    monkeypatch.setattr(cert_manager, "trial_problem", accept)
    return checked


def secret(recorder: Recorder, name: str) -> dict[str, str]:
    """Return what an update writes into a Secret."""
    data: dict[str, str] = unwrap_rpc_secret(recorder.of_kind("SecretPatch")[name]["data"])
    return {file: base64.b64decode(text).decode() for file, text in data.items()}


def tls_files(spec: Inputs) -> dict[str, str]:
    """Return the files of a pod's TLS volume, each with its key in the Secret."""
    (volume,) = [volume for volume in spec["template"]["spec"]["volumes"] if volume["name"] == "tls"]
    return {item["path"]: item["key"] for item in volume["secret"]["items"]}


def health_environment(recorder: Recorder) -> dict[str, Any]:
    (container,) = recorder.of_kind("Job")["consul-health"]["spec"]["template"]["spec"]["containers"]
    return {variable["name"]: variable.get("value") for variable in container["env"]}


def test_a_given_ca_signs_the_agents_certificates() -> None:
    recorder = declare(production(**GIVEN))
    assert not recorder.of_kind("SelfSignedCert")
    assert set(recorder.of_kind("PrivateKey")) == {"consul-server", "consul-client"}
    signed = recorder.of_kind("LocallySignedCert")
    assert set(signed) == {"consul-server", "consul-client"}
    for inputs in signed.values():
        assert inputs["caCertPem"] == INTERMEDIATE
        assert unwrap_rpc_secret(inputs["caPrivateKeyPem"]) == OWN.key


def test_agents_send_the_intermediate_ca_and_trust_it_alone() -> None:
    recorder = declare(production(**GIVEN))
    server, client = secret(recorder, "consul"), secret(recorder, "consul-client")
    assert server["consul.pem"] == client["client.pem"] == "SERVER CERTIFICATE" + INTERMEDIATE
    assert server["ca.pem"] == client["ca.pem"] == INTERMEDIATE
    # Callers may accept only a root.
    assert recorder.outputs["caCertificate"] == OWN.chain


def test_a_given_root_is_not_sent() -> None:
    root = chained(ca("Root"))
    recorder = declare(production(ca_certificates={"1": root.chain}, ca_private_keys={"1": root.key}))
    assert secret(recorder, "consul")["consul.pem"] == "SERVER CERTIFICATE"
    assert secret(recorder, "consul")["ca.pem"] == recorder.outputs["caCertificate"] == root.chain


def test_the_record_has_the_fingerprint_of_the_given_cas_identity() -> None:
    recorder = declare(production(**GIVEN))
    identity = given_cas(GIVEN["ca_certificates"], [1])[1].identity
    assert recorder.of_kind("Stash")["consul"]["input"]["caKey"] == fingerprint(identity)


def test_a_given_private_key_is_a_secret_wherever_it_is() -> None:
    recorder = declare(production(**GIVEN))
    having = {name: inputs for name, inputs in recorder.inputs.items() if shows(json.dumps(inputs), OWN.key.strip())}
    component = having.pop("ConsulCluster consul")
    assert is_rpc_secret(component["caPrivateKeys"])
    assert set(having) == {"LocallySignedCert consul-server", "LocallySignedCert consul-client"}
    assert all(is_rpc_secret(inputs["caPrivateKeyPem"]) for inputs in having.values())
    assert not shows(json.dumps(recorder.outputs), OWN.key)


def test_a_rotation_switches_to_a_given_ca_step_by_step() -> None:
    given = {"ca_certificates": {"2": OWN.chain}, "ca_private_keys": {"2": OWN.key}}
    for ca_keys, signer, trusted in (
        ((1, 2), "CA CERTIFICATE", "CA CERTIFICATE" + INTERMEDIATE),
        ((2, 1), INTERMEDIATE, INTERMEDIATE + "CA CERTIFICATE"),
        ((2,), INTERMEDIATE, INTERMEDIATE),
    ):
        recorder = declare(production(ca_keys=ca_keys, **given))
        assert recorder.of_kind("LocallySignedCert")["consul-server"]["caCertPem"] == signer
        assert secret(recorder, "consul")["ca.pem"] == trusted
        assert set(recorder.of_kind("SelfSignedCert")) == ({"consul-ca"} if 1 in ca_keys else set())
        sent = "SERVER CERTIFICATE" + (INTERMEDIATE if signer == INTERMEDIATE else "")
        assert secret(recorder, "consul")["consul.pem"] == sent


def test_a_ca_that_cannot_be_used_fails_before_anything_is_registered(monkeypatch: pytest.MonkeyPatch) -> None:
    recorders: list[Recorder] = []

    class Noted(Recorder):
        def __init__(self, state: dict[str, Any]) -> None:
            super().__init__(state)
            recorders.append(self)

    monkeypatch.setattr(graph, "Recorder", Noted)
    expired = chained(ca("Old Root", end=NOW - DAY / 2))
    with pytest.raises(pulumi.RunError, match="the certificate of CN=Old Root expired") as raised:
        declare(production(ca_certificates={"1": expired.chain}, ca_private_keys={"1": expired.key}))
    assert not shows(str(raised.value), expired.key)
    (recorder,) = recorders
    assert recorder.inputs == {}


def test_new_keys_of_certificates_are_new_resources_and_a_new_subject() -> None:
    before, after = declare(production()), declare(production(certificate_keys=(2,)))
    assert set(before.of_kind("PrivateKey")) - set(after.of_kind("PrivateKey")) == {"consul-server", "consul-client"}
    assert set(after.of_kind("PrivateKey")) == {"consul-ca", "consul-server-2", "consul-client-2"}
    assert set(after.of_kind("LocallySignedCert")) == set(before.of_kind("LocallySignedCert"))
    for name in ("consul-server", "consul-client"):
        subject = before.of_kind("CertRequest")[name]["subject"]
        unit = {"organizationalUnit": "trusts CA 1 key 2"}
        assert after.of_kind("CertRequest")[name]["subject"] == subject | unit
    # No pod restarts.
    assert before.of_kind("StatefulSet") == after.of_kind("StatefulSet")


def test_cert_manager_issues_a_certificate_for_each_role() -> None:
    settings = production(**ISSUED, certificate_validity_hours=2000, certificate_renewal_hours=500)
    recorder = declare(settings)
    for kind in ("SelfSignedCert", "LocallySignedCert"):
        assert not recorder.of_kind(kind)
    naming = Naming("consul", "consul")
    names = {"consul": server_dns_names(naming, settings), "consul-client": client_dns_names(naming, settings)}
    certificates = recorder.of_kind("Certificate")
    assert set(certificates) == set(names)
    for name, item in certificates.items():
        assert item["apiVersion"] == "cert-manager.io/v1"
        assert (item["metadata"]["namespace"], item["metadata"]["name"]) == ("consul", name)
        assert item["spec"] == {
            "secretName": name,
            "commonName": names[name][0],
            "subject": {"organizationalUnits": ["trusts CA 1"]},
            "uris": ["urn:consul-cluster:trusts:CA:1"],
            "dnsNames": names[name],
            "ipAddresses": ["127.0.0.1"],
            "usages": ["digital signature", "key encipherment", "server auth", "client auth"],
            "duration": "2000h0m0s",
            "renewBefore": "1000h0m0s",
            "privateKey": {"algorithm": "ECDSA", "size": 256.0, "rotationPolicy": "Always"},
            "issuerRef": {"group": "cert-manager.io", "kind": "ClusterIssuer", "name": "consul-ca"},
        }


def test_agents_and_checks_use_the_certificates_of_cert_manager() -> None:
    recorder = declare(production(**ISSUED))
    sets = recorder.of_kind("StatefulSet")
    assert tls_files(sets["consul"]["spec"]) == {
        "ca.pem": "ca.pem",
        "consul.pem": "tls.crt",
        "consul-key.pem": "tls.key",
    }
    assert tls_files(sets["consul-client"]["spec"]) == {
        "ca.pem": "ca.pem",
        "client.pem": "tls.crt",
        "client-key.pem": "tls.key",
    }
    assert secret(recorder, "consul").keys() == {"ca.pem", "gossip-encryption-key"}
    assert secret(recorder, "consul-client") == {"ca.pem": INTERMEDIATE}
    environment = health_environment(recorder)
    assert environment["CERTIFICATE_UNIT"] == "trusts CA 1"
    assert not {"SERVER_VALIDITY", "CLIENT_VALIDITY"} & environment.keys()
    assert recorder.outputs["serverCertificateExpiry"] == ""
    assert recorder.outputs["caCertificate"] == OWN.chain


def test_cert_manager_issues_after_the_ca_certificates_are_there_and_before_agents_start() -> None:
    dependencies = declare(production(**ISSUED)).dependencies
    certificates = {"Certificate consul", "Certificate consul-client"}
    for name in certificates:
        assert {"SecretPatch consul", "SecretPatch consul-client"} <= dependencies[name]
    assert "CertificateRequest consul-trial" in dependencies["SecretPatch consul"]
    for name in ("StatefulSet consul", "StatefulSet consul-client", "Job consul-acl", "Job consul-health"):
        assert certificates <= dependencies[name]


@pytest.mark.parametrize(("ca_keys", "unit"), [((1, 2), "trusts CA 2 1"), ((2,), "trusts CA 2")])
def test_an_issuer_is_tried_before_agents_trust_its_ca(
    ca_keys: tuple[int, ...], unit: str, trial: list[tuple[bytes, str, str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = production(ca_keys=ca_keys, ca_certificates={"2": OWN.chain}, ca_issuers={"2": f"issuer-{len(ca_keys)}"})
    request = declare(settings).of_kind("CertRequest")["consul-trial-2"]
    uri = f"urn:consul-cluster:trial:{fingerprint(INTERMEDIATE)}"
    assert trial == [(b"TRIAL", unit, uri)]
    assert (request["subject"]["organizationalUnit"], request["uris"]) == (unit, [uri])

    def refuse(*_: object) -> str:
        return "it is another CA"

    monkeypatch.setattr(cert_manager, "trial_problem", refuse)
    refused = (
        r"""caIssuers\["2"\] = "another" cannot be used: it is another CA\..* --replace 'urn:\S+::consul-trial-2'"""
    )
    with pytest.raises(pulumi.RunError, match=refused):
        declare(settings.model_copy(update={"ca_issuers": {"2": "another"}}))


@pytest.mark.parametrize(("ca_keys", "issued"), [((1, 2), False), ((2, 1), True), ((2,), True)])
def test_a_rotation_switches_to_cert_manager_in_the_second_step(ca_keys: tuple[int, ...], issued: bool) -> None:
    settings = production(ca_keys=ca_keys, ca_certificates={"2": OWN.chain}, ca_issuers={"2": "consul-ca"})
    step_before = {"caKeys": {(1, 2): [1], (2, 1): [1, 2], (2,): [2, 1]}[ca_keys], "caIssuers": settings.ca_issuers}
    state = stash("consul", declare(production()).inputs["Stash consul"]["input"] | step_before)
    state |= stash("consul-healthy", step_before)
    recorder = declare(settings, state)
    assert set(recorder.of_kind("Certificate")) == ({"consul", "consul-client"} if issued else set())
    mounted = tls_files(recorder.of_kind("StatefulSet")["consul"]["spec"])
    assert mounted["consul.pem"] == ("tls.crt" if issued else "consul.pem")
    # The pods that have not restarted yet have the certificates of the program's own CA.
    for inputs in recorder.of_kind("LocallySignedCert").values():
        assert inputs["caCertPem"] == "CA CERTIFICATE"
    kept = {"consul.pem": "SERVER CERTIFICATE", "consul-key.pem": "PRIVATE KEY"} if 1 in ca_keys else {}
    server = secret(recorder, "consul")
    assert {file: text for file, text in server.items() if file in ("consul.pem", "consul-key.pem")} == kept
    assert ("CERTIFICATE_UNIT" in health_environment(recorder)) is issued
    assert recorder.outputs["serverCertificateExpiry"] == ("" if issued else "2027-01-01T00:00:00Z")


def test_a_clusters_own_ingress_certificate_has_the_intermediate_ca() -> None:
    recorder = declare(development(**GIVEN, ingress_enabled=True, ingress_host="a.example"))
    data = unwrap_rpc_secret(recorder.of_kind("Secret")["consul-ui"]["stringData"])
    assert data["tls.crt"] == "SERVER CERTIFICATE" + INTERMEDIATE
    assert load_pem_x509_certificate(INTERMEDIATE.encode()).subject.rfc4514_string() == "CN=Example Intermediate"
