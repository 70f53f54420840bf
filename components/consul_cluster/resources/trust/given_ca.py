"""The user's own CAs, whose certificates and private keys are in the settings. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from ipaddress import ip_address
from itertools import pairwise

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
from cryptography.x509.verification import Criticality, ExtensionPolicy, Policy, PolicyBuilder, Store, VerificationError

from consul_cluster.settings import PROJECT, CoreSettings, Problem
from consul_cluster.settings.problems import HIDDEN

LOOPBACK = "127.0.0.1"
"""The address in the certificates of all agents."""

USAGES = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
"""The extended key usages of all agents' certificates: a server is also a client of the other servers."""

_Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


class _UnusableError(Exception):
    """A certificate or a key cannot be used: the setting's key, the value without secrets, and the reason."""

    def __init__(self, key: str, value: str, reason: str) -> None:
        self.key, self.value, self.reason = key, value, reason
        super().__init__(reason)


@dataclass(frozen=True)
class GivenCa:
    """A CA of the user: its certificate, then that of the CA which has signed it, and so on."""

    certificates: Sequence[x509.Certificate]

    @property
    def certificate(self) -> str:
        """Return the CA's certificate, PEM."""
        return _pem(self.certificates[0])

    @property
    def chain(self) -> str:
        """Return the certificates of the CA and of its issuers, PEM, one after the other."""
        return "".join(map(_pem, self.certificates))

    @property
    def intermediates(self) -> str:
        """Return the certificates without a root: what a caller needs that trusts only the root. PEM; may be empty."""
        *others, last = self.certificates
        return "".join(map(_pem, others if last.issuer == last.subject else self.certificates))

    @property
    def identity(self) -> str:
        """Return what a renewed certificate of the CA must keep: the public key, its identifier, and the subject.

        Agents that still have the old certificate then accept what the CA signs after the renewal.
        """
        certificate = self.certificates[0]
        public = certificate.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
        identifiers = [
            each.value.digest.hex()
            for each in certificate.extensions
            if isinstance(each.value, x509.SubjectKeyIdentifier)
        ]
        return "\n".join([public, *identifiers, _subject(certificate)])

    @property
    def expiry(self) -> datetime:
        """Return the earliest expiry of the certificates."""
        return min(each.not_valid_after_utc for each in self.certificates)


def given_cas(certificates: Mapping[str, str], generations: Iterable[int]) -> dict[int, GivenCa]:
    """Return the given CAs of the `generations`. `certificates` are PEM, by generation.

    Raises ValueError if they cannot be read.
    """
    return {
        generation: GivenCa(x509.load_pem_x509_certificates(certificates[str(generation)].encode()))
        for generation in generations
        if str(generation) in certificates
    }


def readable_cas(settings: CoreSettings) -> dict[int, GivenCa]:
    """Return the given CAs in `ca_keys`; none if one cannot be read, which `unusable_cas` reports."""
    given = {generation: settings.ca_certificates.get(str(generation)) for generation in settings.ca_keys}
    try:
        return {generation: GivenCa(_loaded(pem)) for generation, pem in given.items() if pem is not None}
    except _UnusableError:
        return {}


def vouches(old: str, new: str) -> bool:
    """Return whether the CA `old` has the key of the CA `new`, or has signed it. Both are certificates in PEM."""
    trusted, certificate = (x509.load_pem_x509_certificate(pem.encode()) for pem in (old, new))
    return trusted.public_key() == certificate.public_key() or _signed_by(certificate, trusted)


def _signed_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (InvalidSignature, TypeError, UnsupportedAlgorithm, ValueError):
        return False
    return True


def _is_ca(certificate: x509.Certificate) -> bool:
    try:
        return certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except x509.ExtensionNotFound:
        return False


def as_pkcs8(private_key: str) -> str:
    """Return a private key, PEM, in the form that every program reads: PKCS #8, PEM, without other text."""
    key = load_pem_private_key(private_key.encode(), None)
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def expiring_cas(given: Mapping[int, GivenCa], by: datetime) -> Iterator[str]:
    """Yield a warning for each given CA that expires before `by`."""
    for generation, ca in given.items():
        if ca.expiry < by:
            yield (
                f'{PROJECT}:caCertificates["{generation}"] expires at {ca.expiry.isoformat()}: set a new certificate '
                "with the same key and subject, or rotate the CA (docs/how-to/own-ca.md)"
            )


def unusable_cas(settings: CoreSettings, names: Sequence[str], now: datetime) -> Iterator[Problem]:
    """Yield a problem for each given CA, of a generation in `ca_keys`, that cannot be used.

    Its certificates must be valid `now`, and each must be signed by the next. With a private key, it must also be able
    to sign for `names` (DNS names) and 127.0.0.1: agents must accept a trial certificate.
    """
    allowed = {entry.key: entry.setting.allowed for entry in settings.entries()}
    for generation in map(str, settings.ca_keys):
        if generation not in settings.ca_certificates:
            continue
        try:
            _check(generation, settings, names, now)
        except _UnusableError as error:
            yield Problem(f'{error.key}["{generation}"]', error.value, allowed[error.key], error.reason)


def _check(generation: str, settings: CoreSettings, names: Sequence[str], now: datetime) -> None:
    """Raise _UnusableError if the given CA of a generation cannot be used."""
    certificates = _loaded(settings.ca_certificates[generation])
    shown = _subject(certificates[0])

    def unusable(reason: str) -> _UnusableError:
        return _UnusableError("caCertificates", shown, reason)

    for each in certificates:
        if now > each.not_valid_after_utc:
            raise unusable(f"the certificate of {_subject(each)} expired at {each.not_valid_after_utc.isoformat()}")
        if now < each.not_valid_before_utc:
            raise unusable(f"the certificate of {_subject(each)} is valid from {each.not_valid_before_utc.isoformat()}")
        if not _is_ca(each):
            raise unusable(f"the certificate of {_subject(each)} is not that of a CA: it lacks CA:TRUE")
    for each, issuer in pairwise(certificates):
        if not _signed_by(each, issuer):
            raise unusable(f"the certificate of {_subject(each)} is not signed by the next one, {_subject(issuer)}")
    if generation not in settings.ca_private_keys:
        return
    try:
        key = load_pem_private_key(settings.ca_private_keys[generation].encode(), None)
    except (TypeError, ValueError, UnsupportedAlgorithm):
        raise _UnusableError("caPrivateKeys", HIDDEN, "it is not a private key in PEM without a passphrase") from None
    if not isinstance(key, _Key):
        raise _UnusableError("caPrivateKeys", HIDDEN, "it is not an RSA or ECDSA key")
    if key.public_key() != certificates[0].public_key():
        raise _UnusableError("caPrivateKeys", HIDDEN, f"it does not belong to the certificate of {shown}")
    try:
        verify(_trial(certificates[0], key, names, now), certificates, now)
    except VerificationError as error:
        raise unusable(f"agents would not accept the certificates that it signs: {error}") from None


def _loaded(pem: str) -> list[x509.Certificate]:
    """Return the certificates in PEM. Raises _UnusableError if there is none, or an invalid one."""
    try:
        certificates = x509.load_pem_x509_certificates(pem.encode())
        certificates[0].public_key()
        # These are parsed only when they are read.
        _ = [(each.subject, each.issuer, each.extensions) for each in certificates]
    except (UnsupportedAlgorithm, ValueError, x509.DuplicateExtension):
        raise _UnusableError("caCertificates", HIDDEN, "it has no certificate in PEM, or an invalid one") from None
    return certificates


def _trial(ca: x509.Certificate, key: _Key, names: Sequence[str], now: datetime) -> x509.Certificate:
    """Return a certificate for `names` and 127.0.0.1, like those of the agents, but with the CA's own public key."""
    alternatives = [*map(x509.DNSName, names), x509.IPAddress(ip_address(LOOPBACK))]
    builder = x509.CertificateBuilder(
        issuer_name=ca.subject,
        # Not a DNS name, which may exceed a common name's 64 characters.
        subject_name=x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "trial")]),
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=now - timedelta(minutes=1),
        not_valid_after=now + timedelta(minutes=1),
    )
    builder = builder.add_extension(x509.SubjectAlternativeName(alternatives), critical=False)
    builder = builder.add_extension(x509.ExtendedKeyUsage(USAGES), critical=False)
    return builder.sign(key, hashes.SHA256())


def verify(trial: x509.Certificate, cas: Sequence[x509.Certificate], now: datetime) -> None:
    """Raise VerificationError unless an agent that trusts the last of `cas` accepts the certificate `trial`.

    The other `cas` are intermediate CAs. Their name constraints must permit the names in `trial`.
    """
    any_criticality = Criticality.AGNOSTIC
    of_cas = (
        ExtensionPolicy.permit_all()
        .require_present(x509.BasicConstraints, any_criticality, None)
        .may_be_present(x509.CertificatePolicies, any_criticality, None)
        .may_be_present(x509.PolicyConstraints, any_criticality, None)
        .may_be_present(x509.InhibitAnyPolicy, any_criticality, None)
        .may_be_present(x509.KeyUsage, any_criticality, _signs)
        .may_be_present(x509.ExtendedKeyUsage, any_criticality, _serves)
    )
    policies = PolicyBuilder().store(Store([cas[-1]])).time(now)
    policies = policies.extension_policies(ca_policy=of_cas, ee_policy=ExtensionPolicy.permit_all())
    policies.build_client_verifier().verify(trial, [*cas[:-1]])


def _signs(_policy: Policy, _certificate: x509.Certificate, usage: x509.KeyUsage | None) -> None:
    if usage and not usage.key_cert_sign:
        raise ValueError("the CA's key usage does not allow it to sign certificates")


def _serves(_policy: Policy, _certificate: x509.Certificate, usage: x509.ExtendedKeyUsage | None) -> None:
    # OpenSSL does not accept anyExtendedKeyUsage instead.
    if usage and not {*USAGES} <= {*usage}:
        raise ValueError("the CA's extended key usage lacks serverAuth or clientAuth")


def _subject(certificate: x509.Certificate) -> str:
    return certificate.subject.rfc4514_string()


def _pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(Encoding.PEM).decode()
