"""Which trial certificates show that an issuer cannot be used."""

from datetime import timedelta
from ipaddress import ip_address

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from consul_cluster.resources.trust.cert_manager import trial_problem
from consul_cluster.resources.trust.given_ca import GivenCa
from tests.support.own_ca import NOW, Ca, ca

NAMES = ["localhost", "*.consul.consul.svc"]
ADDRESS = x509.IPAddress(ip_address("127.0.0.1"))
USAGES = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
UNIT, URI = "trusts CA 2 1", "urn:consul-cluster:trial:1"
ROOT = ca("Root")
INTERMEDIATE = ca("Intermediate", ROOT)


def issued(signer: Ca, *units: str, without: object = None, uri: str = URI) -> bytes:
    """Return a certificate as an issuer returns it, with that of its CA, PEM; `without` a name or a usage."""
    subject = [x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, unit) for unit in units]
    builder = x509.CertificateBuilder(
        issuer_name=signer.certificate.subject,
        subject_name=x509.Name([*subject, x509.NameAttribute(NameOID.COMMON_NAME, "localhost")]),
        public_key=signer.private.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=NOW,
        not_valid_after=NOW + timedelta(hours=1),
    )
    names = [*map(x509.DNSName, NAMES), ADDRESS, x509.UniformResourceIdentifier(uri)]
    alternatives = x509.SubjectAlternativeName([each for each in names if each != without])
    usages = x509.ExtendedKeyUsage([each for each in USAGES if each != without])
    builder = builder.add_extension(alternatives, critical=False).add_extension(usages, critical=False)
    return builder.sign(signer.private, hashes.SHA256()).public_bytes(Encoding.PEM) + signer.pem.encode()


@pytest.mark.parametrize(
    ("pem", "problem"),
    [
        pytest.param(issued(INTERMEDIATE, UNIT), "", id="fine"),
        pytest.param(issued(INTERMEDIATE, "Platform", UNIT), "", id="another unit too"),
        pytest.param(issued(ROOT, UNIT), "are not signed by the CA in caCertificates", id="its root"),
        pytest.param(
            issued(ca("Intermediate", ROOT), UNIT), "are not signed by the CA in caCertificates", id="another key"
        ),
        *(
            pytest.param(
                issued(INTERMEDIATE, UNIT, without=each), "do not have all names, usages", id=f"without {each}"
            )
            for each in (x509.DNSName("localhost"), ADDRESS, *USAGES)
        ),
        pytest.param(issued(INTERMEDIATE), "do not have all names, usages", id="no unit"),
        pytest.param(issued(INTERMEDIATE, UNIT, uri="urn:other"), "do not have all names, usages", id="another URI"),
    ],
)
def test_a_trial_certificate_is_of_the_given_ca_and_has_the_unit_and_the_uri(pem: bytes, problem: str) -> None:
    said = trial_problem(pem, GivenCa([INTERMEDIATE.certificate, ROOT.certificate]), NAMES, UNIT, URI)
    assert problem in said
    assert bool(said) is bool(problem)
