"""The user's own CAs: which ones can be used, and why others cannot."""

from dataclasses import replace
from ipaddress import ip_network
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, NoEncryption, PrivateFormat
from cryptography.x509 import (
    BasicConstraints,
    DNSName,
    ExtendedKeyUsage,
    IPAddress,
    NameConstraints,
    UnrecognizedExtension,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, ExtensionOID

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import as_pkcs8, given_cas, unusable_cas, vouches
from tests.support.graph import development
from tests.support.own_ca import DAY, NOW, Ca, OwnCa, ca, chained, key_usage, own_ca
from tests.support.secrets import shows

NAMING = Naming("consul", "consul")
ROOT = ca("Root")
INTERMEDIATE = ca("Intermediate", ROOT)
NAMESAKE = ca("Root", ROOT)
OWN = chained(INTERMEDIATE, ROOT)
SHORT = ca("Short Root", constraints=BasicConstraints(ca=True, path_length=0))
EXPIRED = ca("Expired Root", end=NOW - DAY / 2)


def signed(*extensions: Any, **changes: Any) -> OwnCa:
    """Return an intermediate CA, with changes of its certificate."""
    return chained(ca("Intermediate", ROOT, *extensions, **changes), ROOT)


def permitted(*names: str, network: str = "127.0.0.0/8") -> NameConstraints:
    return NameConstraints([*map(DNSName, names), IPAddress(ip_network(network))], None)


ALL_NAMES = ("localhost", "dc1.consul", "svc", "cluster.local")


def problems(own: OwnCa, **changes: Any) -> list[str]:
    """Return the problems of settings with a CA, of which none may show the key."""
    settings = development(**{"ca_certificates": {"1": own.chain}, "ca_private_keys": {"1": own.key}} | changes)
    names = [*server_dns_names(NAMING, settings), *client_dns_names(NAMING, settings)]
    found = [str(problem) for problem in unusable_cas(settings, names, NOW)]
    keys = [key for key in settings.ca_private_keys.values() if key]
    assert not any(shows(text, key) for text in found for key in keys)
    return found


@pytest.mark.parametrize(
    "own",
    [
        pytest.param(own_ca(), id="signed by a root"),
        pytest.param(OwnCa(INTERMEDIATE.pem, INTERMEDIATE.key, ""), id="without its root"),
        pytest.param(chained(ROOT), id="self-signed"),
        pytest.param(chained(SHORT), id="no CA below it"),
        pytest.param(signed(key=rsa.generate_private_key(65537, 2048)), id="RSA"),
        pytest.param(
            signed(
                key_usage(),
                ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]),
                permitted(*ALL_NAMES),
            ),
            id="enough usages and names",
        ),
    ],
)
def test_a_ca_that_can_sign_for_the_agents_has_no_problem(own: OwnCa) -> None:
    assert problems(own) == []


def test_the_datacenter_may_be_longer_than_a_common_name() -> None:
    assert problems(own_ca(), datacenter="d" * 63) == []


def test_a_certificate_with_an_unreadable_extension_is_refused() -> None:
    unreadable = UnrecognizedExtension(ExtensionOID.CERTIFICATE_POLICIES, b"\x05\x00")
    (problem,) = problems(signed(unreadable))
    assert "invalid" in problem


@pytest.mark.parametrize(
    ("own", "reason"),
    [
        pytest.param(signed(end=NOW - DAY / 2), "the certificate of CN=Intermediate expired at ", id="expired"),
        pytest.param(
            signed(start=NOW + DAY),
            f"the certificate of CN=Intermediate is valid from {(NOW + DAY).isoformat()}",
            id="not yet valid",
        ),
        pytest.param(
            chained(ca("Intermediate", EXPIRED), EXPIRED),
            f"the certificate of CN=Expired Root expired at {(NOW - DAY / 2).isoformat()}",
            id="expired root",
        ),
        pytest.param(
            chained(INTERMEDIATE, ca("Root")),
            "the certificate of CN=Intermediate is not signed by the next one, CN=Root",
            id="another root",
        ),
        pytest.param(
            chained(ROOT, INTERMEDIATE),
            "the certificate of CN=Root is not signed by the next one, CN=Intermediate",
            id="wrong order",
        ),
        *(
            pytest.param(
                signed(constraints=constraints), "the certificate of CN=Intermediate is not that of a CA", id=name
            )
            for name, constraints in {
                "no CA": BasicConstraints(ca=False, path_length=None),
                "no basic constraints": None,
            }.items()
        ),
        pytest.param(
            chained(ca("Intermediate", SHORT), SHORT), "path length constraint violated", id="too long a chain"
        ),
        pytest.param(
            signed(key_usage(signs=False)), "the CA's key usage does not allow it to sign certificates", id="key usage"
        ),
        *(
            pytest.param(
                signed(ExtendedKeyUsage([usage])), "the CA's extended key usage lacks serverAuth or clientAuth", id=name
            )
            for name, usage in {
                "one extended key usage": ExtendedKeyUsageOID.SERVER_AUTH,
                # OpenSSL does not accept it.
                "any extended key usage": ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE,
            }.items()
        ),
        *(
            pytest.param(signed(names), "name constraint", id=f"names without {missing}")
            for missing, names in {
                "localhost": permitted(*ALL_NAMES[1:]),
                "127.0.0.1": permitted(*ALL_NAMES, network="10.0.0.0/8"),
                "Consul's names": permitted("localhost", "svc", "cluster.local"),
                "Kubernetes' names": permitted("localhost", "dc1.consul", "cluster.local"),
            }.items()
        ),
        pytest.param(
            signed(NameConstraints(None, [DNSName("consul-3.consul.consul.svc")])),
            "excluded name constraint matched",
            id="an excluded name",
        ),
    ],
)
def test_a_ca_whose_certificates_no_agent_would_accept_is_a_problem(own: OwnCa, reason: str) -> None:
    (problem,) = problems(own)
    assert problem.startswith('consul-cluster:caCertificates["1"] = "CN=')
    assert reason in problem


def test_text_that_is_no_certificate_is_a_problem() -> None:
    for text in ("no PEM", INTERMEDIATE.pem[:200]):
        (problem,) = problems(replace(OWN, chain=text))
        assert problem.startswith('consul-cluster:caCertificates["1"] = ')
        assert "it has no certificate in PEM, or an invalid one" in problem


def pem(key: Any, passphrase: bytes = b"") -> str:
    encryption = BestAvailableEncryption(passphrase) if passphrase else NoEncryption()
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption).decode()


@pytest.mark.parametrize(
    ("key", "reason"),
    [
        pytest.param(ROOT.key, "it does not belong to the certificate of CN=Intermediate", id="another CA's"),
        pytest.param(
            pem(INTERMEDIATE.private, b"secret"), "not a private key in PEM without a passphrase", id="locked"
        ),
        pytest.param("no PEM", "not a private key in PEM without a passphrase", id="no PEM"),
        pytest.param("", "not a private key in PEM without a passphrase", id="empty"),
        pytest.param(pem(ed25519.Ed25519PrivateKey.generate()), "it is not an RSA or ECDSA key", id="Ed25519"),
    ],
)
def test_a_private_key_that_does_not_fit_is_a_problem_and_is_not_shown(key: str, reason: str) -> None:
    (problem,) = problems(replace(OWN, key=key))
    assert problem.startswith('consul-cluster:caPrivateKeys["1"] = "[secret]"')
    assert reason in problem


@pytest.mark.parametrize(("ca_keys", "found"), [((2,), []), ((2, 1), ["1"]), ((3, 1), ["3", "1"])])
def test_only_cas_in_use_are_checked(ca_keys: tuple[int, ...], found: list[str]) -> None:
    old = chained(EXPIRED)
    of_all = {"ca_certificates": {"1": old.chain, "3": old.chain}, "ca_private_keys": {"1": old.key, "3": old.key}}
    text = problems(old, **of_all, ca_keys=ca_keys)
    assert [problem.partition('"')[2].partition('"')[0] for problem in text] == found


@pytest.mark.parametrize(
    ("own", "reasons"),
    [
        (OWN, []),
        (signed(end=NOW - DAY / 2), ["expired at"]),
        (chained(ROOT, INTERMEDIATE), ["is not signed by the next one"]),
    ],
    ids=["fine", "expired", "wrong order"],
)
def test_without_a_private_key_the_dates_and_the_chain_are_checked(own: OwnCa, reasons: list[str]) -> None:
    found = problems(own, ca_private_keys={}, ca_issuers={"1": "consul-ca"})
    assert len(found) == len(reasons)
    assert all(reason in problem for reason, problem in zip(reasons, found, strict=True))


@pytest.mark.parametrize(
    ("cas", "intermediates"),
    [
        ((INTERMEDIATE, ROOT), INTERMEDIATE.pem),
        ((INTERMEDIATE,), INTERMEDIATE.pem),
        ((NAMESAKE, ROOT), NAMESAKE.pem),
        ((ROOT,), ""),
    ],
    ids=["intermediate and root", "intermediate", "intermediate with the root's name", "self-signed"],
)
def test_the_parts_of_a_given_ca_are_pem(cas: tuple[Ca, ...], intermediates: str) -> None:
    chain = "".join(each.pem for each in cas)
    # Tools such as openssl write the names before each certificate.
    texts = {"2": chain.replace("-----BEGIN", "subject=CN = Example\n-----BEGIN"), "3": "not read"}
    ((generation, given),) = given_cas(texts, [1, 2]).items()
    assert (generation, given.chain, given.certificate) == (2, chain, cas[0].pem)
    assert given.intermediates == intermediates


def identity(ca: Ca) -> str:
    return given_cas({"1": ca.pem}, [1])[1].identity


def test_a_renewed_certificate_has_the_same_identity() -> None:
    renewed = ca("Intermediate", ROOT, key=INTERMEDIATE.private, end=NOW + 3 * DAY)
    assert identity(renewed) == identity(INTERMEDIATE)
    for other in (ca("Intermediate", ROOT), ca("Another", ROOT, key=INTERMEDIATE.private)):
        assert identity(other) != identity(INTERMEDIATE)


def test_a_ca_vouches_for_itself_and_for_those_that_it_has_signed() -> None:
    renewed = ca("Intermediate", ROOT, key=INTERMEDIATE.private, end=NOW + 3 * DAY)
    assert [vouches(old.pem, INTERMEDIATE.pem) for old in (ROOT, renewed, SHORT)] == [True, True, False]


def test_a_private_key_becomes_pkcs8_without_other_text() -> None:
    key = INTERMEDIATE.private
    traditional = key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()).decode()
    assert as_pkcs8(ROOT.pem + traditional) == INTERMEDIATE.key


def test_a_given_ca_expires_as_soon_as_one_of_its_certificates() -> None:
    early = ca("Root", end=NOW + DAY)
    for cas in ((ca("Intermediate", early), early), (ca("Intermediate", ROOT, end=NOW + DAY), ROOT)):
        assert given_cas({"1": chained(*cas).chain}, [1])[1].expiry == NOW + DAY
