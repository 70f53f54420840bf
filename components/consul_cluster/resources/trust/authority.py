"""The cluster's certificate authority, and the certificates that it signs."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

import pulumi
import pulumi_tls as tls

from consul_cluster.basics.naming import Naming
from consul_cluster.engine.mocks import computed
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import LOOPBACK, GivenCa
from consul_cluster.resources.trust.keys import CURVE, CaKey
from consul_cluster.resources.trust.subject import subject
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import generation_name

_MOCKED_TIME = "2100-01-01T00:00:00Z"


@dataclass(frozen=True)
class Certificate:
    """A certificate with the intermediate CAs that signed it, and its private key, in PEM.

    `start` and `expiry` are times in RFC 3339.
    """

    pem: pulumi.Output[str]
    private_key: pulumi.Output[str]
    start: pulumi.Output[str]
    expiry: pulumi.Output[str]

    @property
    def validity(self) -> pulumi.Output[str]:
        """Return the validity as `curl --verbose` prints it."""
        return pulumi.Output.all(self.start, self.expiry).apply(lambda times: printed_validity(*times))


@dataclass(frozen=True)
class AgentCertificates:
    """The certificates that this program signs for the servers and for the clients."""

    server: Certificate
    client: Certificate


def ca_name(generation: int) -> str:
    """Return the common name of a CA."""
    return "Consul CA" if generation == 1 else f"Consul CA {generation}"


def printed_validity(start: str, expiry: str) -> str:
    """Return a validity, given as times in RFC 3339, as `curl --verbose` prints it."""
    return f"start date: {_printed_time(start)}\nexpire date: {_printed_time(expiry)}"


def _printed_time(time: str) -> str:
    """Return a time as OpenSSL's ASN1_TIME_print does, such as `Nov  9 08:07:06 2026 GMT`."""
    utc = datetime.fromisoformat(time).astimezone(UTC)
    return f"{utc:%b} {utc.day:2} {utc:%H:%M:%S %Y} GMT"


class Authority:
    """The certificate authority: a CA for each generation in `caKeys`. The first one signs, and agents trust all.

    `pulumi up` renews a certificate that expires within `early_renewal_hours`. A renewed CA certificate has the same
    key and the same subject, so agents with the old CA certificate and agents with the new one trust each other.
    """

    certificates: pulumi.Output[str]
    """The CA certificates that agents trust, PEM, one after the other."""
    chains: pulumi.Output[str]
    """The same, each followed by the certificates of its issuers, for callers that accept only a root."""
    expiry: pulumi.Output[str]
    """The earliest expiry of the certificates of the CA that signs and of its issuers, a time in RFC 3339."""

    def __init__(
        self,
        name: str,
        settings: CoreSettings,
        keys: Mapping[int, CaKey],
        given: Mapping[int, GivenCa],
        trials: Mapping[int, pulumi.Output[bool]],
        opts: pulumi.ResourceOptions,
    ) -> None:
        """Create the self-signed certificates of the CAs that are not `given`.

        The certificate of a given CA with an output in `trials` is known only after that output.
        """
        self._settings = settings
        signed = {
            generation: tls.SelfSignedCert(
                generation_name(f"{name}-ca", generation),
                private_key_pem=key.private,
                is_ca_certificate=True,
                set_subject_key_id=True,
                subject={"common_name": ca_name(generation)},
                validity_period_hours=settings.ca_validity_hours,
                early_renewal_hours=settings.early_renewal_hours(settings.ca_validity_hours),
                allowed_uses=["cert_signing", "crl_signing"],
                opts=opts,
            )
            for generation, key in keys.items()
            if generation not in given and key.private is not None
        }

        def known(generation: int, pem: str) -> pulumi.Output[str]:
            return trials.get(generation, pulumi.Output.from_input(True)).apply(lambda _: pem)

        certificates = {
            generation: computed(signed[generation].cert_pem)
            if generation in signed
            else known(generation, given[generation].certificate)
            for generation in keys
        }
        chains = [
            certificates[generation] if generation in signed else known(generation, given[generation].chain)
            for generation in keys
        ]
        self.certificates = pulumi.Output.all(*certificates.values()).apply("".join)
        self.chains = pulumi.Output.all(*chains).apply("".join)
        first, *_ = keys
        self.expiry = (
            computed(signed[first].validity_end_time, _MOCKED_TIME)
            if first in signed
            else pulumi.Output.from_input(f"{given[first].expiry:%Y-%m-%dT%H:%M:%SZ}")
        )
        # The first CA whose private key this program has. In a rotation to an issuer it is not the first in `caKeys`,
        # and signs for the pods that have not restarted yet.
        self._signer = next((generation for generation, key in keys.items() if key.private is not None), None)
        self._key = keys[self._signer].private if self._signer else None
        self._certificate = certificates[self._signer] if self._signer else None
        self._intermediates = given[self._signer].intermediates if self._signer and self._signer in given else ""

    def sign_for_agents(self, naming: Naming, opts: pulumi.ResourceOptions) -> AgentCertificates | None:
        """Create a certificate for the servers, and one for the clients, if this program has a CA's private key."""
        if self._key is None:
            return None
        names = (server_dns_names(naming, self._settings), client_dns_names(naming, self._settings))
        return AgentCertificates(
            self.sign(f"{naming.name}-server", names[0], opts), self.sign(f"{naming.name}-client", names[1], opts)
        )

    def sign(self, name: str, dns_names: list[str], opts: pulumi.ResourceOptions) -> Certificate:
        """Create a key and a certificate for `dns_names` and 127.0.0.1; the first name is the subject's common name.

        The certificate is new when `caKeys` changes, and says which CAs its owner then trusts: an agent reloads the CA
        certificates only together with its own.

        Raises ValueError if this program has no CA's private key.
        """
        if self._key is None or self._certificate is None:
            raise ValueError("this program has no CA's private key")
        (generation,) = self._settings.certificate_keys
        key = tls.PrivateKey(generation_name(name, generation), algorithm="ECDSA", ecdsa_curve=CURVE, opts=opts)
        request = tls.CertRequest(
            name,
            private_key_pem=key.private_key_pem,
            subject=subject(dns_names[0], self._settings, self._signer),
            dns_names=dns_names,
            ip_addresses=[LOOPBACK],
            opts=opts,
        )
        signed = tls.LocallySignedCert(
            name,
            cert_request_pem=request.cert_request_pem,
            ca_private_key_pem=self._key,
            ca_cert_pem=self._certificate,
            set_subject_key_id=True,
            validity_period_hours=self._settings.certificate_validity_hours,
            early_renewal_hours=self._settings.early_renewal_hours(self._settings.certificate_validity_hours),
            # A server is also a client of the other servers.
            allowed_uses=["digital_signature", "key_encipherment", "server_auth", "client_auth"],
            opts=opts,
        )
        pem = computed(signed.cert_pem).apply(lambda pem: pem + self._intermediates)
        start, expiry = (
            computed(time, _MOCKED_TIME) for time in (signed.validity_start_time, signed.validity_end_time)
        )
        return Certificate(pem, computed(key.private_key_pem), start, expiry)
