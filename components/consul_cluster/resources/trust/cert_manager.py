"""Certificates that cert-manager issues and renews: https://cert-manager.io/docs/reference/api-docs/ (v1)."""

import base64
from collections.abc import Mapping, Sequence
from datetime import timedelta
from importlib.metadata import version
from ipaddress import ip_address
from typing import Any

import pulumi
import pulumi_tls as tls
from cryptography import x509
from cryptography.x509.oid import NameOID
from cryptography.x509.verification import VerificationError
from pulumi_kubernetes.apiextensions import CustomResource

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.engine.mocks import computed, is_mocked
from consul_cluster.resources.kubernetes.annotations import WAIT_UNTIL_READY
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from consul_cluster.resources.trust.given_ca import LOOPBACK, USAGES, GivenCa, verify
from consul_cluster.resources.trust.keys import CURVE
from consul_cluster.resources.trust.subject import common_name, organizational_unit
from consul_cluster.settings import PROJECT, CoreSettings
from consul_cluster.settings.generations import generation_name

# The keys that cert-manager adds to a Secret.
CERTIFICATE = "tls.crt"
PRIVATE_KEY = "tls.key"

_GROUP = "cert-manager.io"
_API = f"{_GROUP}/v1"
_ISSUER_KIND = "ClusterIssuer"
_USAGES = ["digital signature", "key encipherment", "server auth", "client auth"]
_WAIT = pulumi.CustomTimeouts(create="5m", update="5m")


class _CertificateRequest(pulumi.CustomResource):
    """A request for one certificate. The class CustomResource of the Kubernetes package has no `status`."""

    status: pulumi.Output[Mapping[str, Any]]

    def __init__(
        self, name: str, metadata: Mapping[str, Any], spec: Mapping[str, Any], opts: pulumi.ResourceOptions
    ) -> None:
        kind = "CertificateRequest"
        properties = {"apiVersion": _API, "kind": kind, "metadata": metadata, "spec": spec, "status": None}
        provider = pulumi.ResourceOptions(version=version("pulumi-kubernetes"))
        super().__init__(f"kubernetes:{_API}:{kind}", name, properties, pulumi.ResourceOptions.merge(opts, provider))


def try_issuers(
    cluster: Cluster, given: Mapping[int, GivenCa], opts: pulumi.ResourceOptions
) -> dict[int, pulumi.Output[bool]]:
    """Request a trial certificate from the ClusterIssuer of each generation in `ca_keys` that has one.

    Return an output for each of these generations, which is known only after the certificate has passed the check. If
    it does not pass, or if there is no such ClusterIssuer, the update fails.
    """
    return {
        generation: _try(cluster, generation, issuer, given[generation], opts)
        for generation in cluster.settings.ca_keys
        if (issuer := cluster.settings.ca_issuers.get(str(generation)))
    }


def _try(
    cluster: Cluster, generation: int, issuer: str, ca: GivenCa, opts: pulumi.ResourceOptions
) -> pulumi.Output[bool]:
    """Request a trial certificate of the CA of one generation, and check it with `trial_problem`."""
    naming, settings = cluster.naming, cluster.settings
    name = generation_name(f"{naming.name}-trial", generation)
    key = tls.PrivateKey(name, algorithm="ECDSA", ecdsa_curve=CURVE, opts=opts)
    unit = organizational_unit(settings, generation)
    # A new CA certificate needs a new trial.
    uri = _uri(f"trial {fingerprint(ca.certificate)}")
    dns_names = [*server_dns_names(naming, settings), *client_dns_names(naming, settings)]
    request = tls.CertRequest(
        name,
        private_key_pem=key.private_key_pem,
        # One of `dns_names` that is never longer than a common name may be.
        subject={"common_name": "localhost", "organizational_unit": unit},
        dns_names=dns_names,
        ip_addresses=[LOOPBACK],
        uris=[uri],
        opts=opts,
    )
    trial = _CertificateRequest(
        name,
        {"namespace": cluster.namespace, "labels": naming.labels(), "annotations": WAIT_UNTIL_READY},
        {
            "request": computed(request.cert_request_pem).apply(lambda pem: base64.b64encode(pem.encode()).decode()),
            "usages": _USAGES,
            "issuerRef": {"group": _GROUP, "kind": _ISSUER_KIND, "name": issuer},
        },
        pulumi.ResourceOptions.merge(
            opts,
            # cert-manager refuses to change a request.
            pulumi.ResourceOptions(custom_timeouts=_WAIT, replace_on_changes=["spec"]),
        ),
    )

    def check(urn: str, status: Mapping[str, Any]) -> bool:
        if is_mocked() and not status:
            return True
        problem = trial_problem(base64.b64decode(status["certificate"]), ca, dns_names, unit, uri)
        if problem:
            raise pulumi.RunError(
                f'{PROJECT}:caIssuers["{generation}"] = "{issuer}" cannot be used: {problem}. No agent has a new '
                "certificate yet. Correct caCertificates and run pulumi up; or correct the issuer, and request another "
                f"trial certificate: pulumi up --replace '{urn}'. See docs/how-to/own-ca.md"
            )
        return True

    # With secret settings, the certificate is a secret. That it has passed the check is none.
    return pulumi.Output.unsecret(pulumi.Output.all(trial.urn, trial.status).apply(lambda known: check(*known)))


def trial_problem(pem: bytes, ca: GivenCa, dns_names: Sequence[str], unit: str, uri: str) -> str:
    """Return why an issuer cannot be used, or an empty string. Pure.

    `pem` is its trial certificate, and `ca` the CA in the settings. `dns_names`, 127.0.0.1, the `unit` and the `uri`
    were requested, for servers and clients.
    """
    certificate, *_ = x509.load_pem_x509_certificates(pem)
    try:
        verify(certificate, ca.certificates[:1], certificate.not_valid_before_utc + timedelta(minutes=1))
    except VerificationError as error:
        return f"its certificates are not signed by the CA in caCertificates, or not valid for agents ({error})"
    requested = {
        *map(x509.DNSName, dns_names),
        x509.IPAddress(ip_address(LOOPBACK)),
        x509.UniformResourceIdentifier(uri),
        *USAGES,
    }
    found = {
        entry
        for extension in certificate.extensions
        if isinstance(extension.value, x509.SubjectAlternativeName | x509.ExtendedKeyUsage)
        for entry in extension.value
    }
    units = [each.value for each in certificate.subject.get_attributes_for_oid(NameOID.ORGANIZATIONAL_UNIT_NAME)]
    if unit not in units or not requested <= found:
        return "its certificates do not have all names, usages, the URI and the organizational unit that were requested"
    return ""


def create_certificates(
    cluster: Cluster, server_secret: pulumi.Output[str], client_secret: pulumi.Output[str], opts: pulumi.ResourceOptions
) -> list[CustomResource]:
    """Create the Certificates of the servers and of the clients, for which cert-manager fills the Secrets.

    cert-manager adds CERTIFICATE and PRIVATE_KEY, and keeps the other keys. An update waits until it has done so, at
    most 5 minutes. Without an issuer, create nothing.
    """
    naming, settings = cluster.naming, cluster.settings
    if not settings.issuer:
        return []
    return [
        CustomResource(
            name,
            api_version=_API,
            kind="Certificate",
            metadata={**cluster.metadata(name), "annotations": WAIT_UNTIL_READY},
            spec=certificate_spec(settings, secret, dns_names, settings.issuer),
            opts=pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(custom_timeouts=_WAIT)),
        )
        for name, secret, dns_names in (
            (naming.name, server_secret, server_dns_names(naming, settings)),
            (naming.clients, client_secret, client_dns_names(naming, settings)),
        )
    ]


def certificate_spec(
    settings: CoreSettings, secret: pulumi.Input[str], dns_names: Sequence[str], issuer: str
) -> dict[str, Any]:
    """Return the spec of a Certificate like those of consul_cluster.resources.trust.authority."""
    unit = organizational_unit(settings)
    return {
        "secretName": secret,
        **({"commonName": name} if (name := common_name(dns_names[0])) else {}),
        "subject": {"organizationalUnits": [unit]},
        # If cert-manager no longer has the request for the certificate in the Secret, it compares only the names and
        # URIs with the spec (FuzzyX509AltNamesMatchSpec in its pkg/util/pki/match.go). So a new unit needs a new URI.
        "uris": [_uri(unit)],
        "dnsNames": [*dns_names],
        "ipAddresses": [LOOPBACK],
        "usages": _USAGES,
        "duration": f"{settings.certificate_validity_hours}h0m0s",
        "renewBefore": f"{settings.early_renewal_hours(settings.certificate_validity_hours)}h0m0s",
        "privateKey": {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"},
        "issuerRef": {"group": _GROUP, "kind": _ISSUER_KIND, "name": issuer},
    }


def _uri(text: str) -> str:
    return f"urn:{PROJECT}:{text.replace(' ', ':')}"
