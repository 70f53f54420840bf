"""The subject of the agents' certificates, which says which CAs an agent trusts. Pure."""

import re
from typing import TYPE_CHECKING

from consul_cluster.settings import CoreSettings

if TYPE_CHECKING:
    from pulumi_tls import CertRequestSubjectArgsDict

# RFC 5280, appendix A.1: ub-common-name.
_COMMON_NAME_MAX_CHARACTERS = 64


def organizational_unit(settings: CoreSettings, signer: int | None = None) -> str:
    """Return the organizational unit in the subject of a certificate, such as `trusts CA 2 1 key 3`.

    It lists the CAs that the agent trusts, beginning with the CA that signs the certificate: the generation `signer`,
    or the first in `ca_keys`. The generation of the certificate's private key follows, unless it is 1.
    """
    (key,) = settings.certificate_keys
    signer = signer or settings.ca_keys[0]
    trusted = [signer, *(generation for generation in settings.ca_keys if generation != signer)]
    return f"trusts CA {' '.join(map(str, trusted))}" + (f" key {key}" if key != 1 else "")


def generations_in(subject: str) -> tuple[list[int], int]:
    """Return the CAs that an agent trusts and the generation of its certificate's key, as a program prints the subject.

    The first CA is the one that has signed. A subject without an organizational unit means CA 1 and key 1.
    """
    found = re.search(r"trusts CA ([\d ]*\d)(?: key (\d+))?", subject)
    if not found:
        return [1], 1
    return [int(generation) for generation in found[1].split()], int(found[2] or 1)


def common_name(dns_name: str) -> str | None:
    """Return a certificate's common name; None if the DNS name is too long. TLS verifies the alternative names."""
    return dns_name if len(dns_name) <= _COMMON_NAME_MAX_CHARACTERS else None


def subject(dns_name: str, settings: CoreSettings, signer: int | None = None) -> "CertRequestSubjectArgsDict":
    """Return the subject of a certificate whose first DNS name is `dns_name`.

    If `ca_keys` and `certificate_keys` are both `(1,)`, there is no unit, as in versions without these settings.
    """
    fields: CertRequestSubjectArgsDict = {}
    if name := common_name(dns_name):
        fields["common_name"] = name
    if not settings.ca_keys == settings.certificate_keys == (1,):
        fields["organizational_unit"] = organizational_unit(settings, signer)
    return fields
