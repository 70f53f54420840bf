"""The settings of the certificates, the keys and the tokens. Pure."""

import re
from collections.abc import Iterator
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field

from consul_cluster.settings.generations import generations
from consul_cluster.settings.kubernetes_syntax import is_host_name, is_ip
from consul_cluster.settings.problems import Refusal
from consul_cluster.settings.setting import Change, Setting, guarded, key_generations, token_generations
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.value_types import Generation, Generations, Host, Hours, ObjectName, distinct, only
from consul_cluster.settings.written_forms import as_pem


def _are_generations(texts: dict[str, str]) -> bool:
    return all(re.fullmatch("[1-9][0-9]{0,5}", generation) for generation in texts)


def _have_no_private_key(texts: dict[str, str]) -> bool:
    """Return whether no certificate is a private key: certificates are public."""
    return not any("PRIVATE KEY" in text for text in texts.values())


def _as_certified_name(text: str) -> str:
    """Return a DNS name as a certificate has it: without the dot at the end, which a zone file has."""
    name = text.removesuffix(".")
    if is_ip(name):
        raise Refusal("it is an IP address, not a DNS name")
    if not is_host_name(re.sub(r"^\*\.", "x.", name)):
        raise Refusal(allowed="one DNS name without a scheme or a port, such as consul.example.com or *.example.com")
    return name


CertifiedNames = Annotated[tuple[Annotated[Host, AfterValidator(_as_certified_name)], ...], distinct()]
SingleGeneration = Annotated[tuple[Generation, ...], Field(min_length=1, max_length=1)]
TextByGeneration = Annotated[dict[str, Annotated[str, BeforeValidator(as_pem)]], only(_are_generations)]
Certificates = Annotated[TextByGeneration, only(_have_no_private_key)]
NameByGeneration = Annotated[dict[str, ObjectName], only(_are_generations)]


class KeySettings(Topic):
    """The settings of the certificates, the keys and the tokens."""

    ca_validity_hours: Annotated[
        Hours,
        Setting(
            purpose="The validity of the CA certificate, in hours (default: 10 years)",
            allowed="hours, from 1 to 2562047",
            change=Change("in place: new CA certificate with the same key; agents reload it"),
        ),
    ] = 87600
    certificate_validity_hours: Annotated[
        Hours,
        Setting(
            purpose="The validity of the agents' certificates, in hours (default: 1 year)",
            allowed="hours, 1 or more, at most caValidityHours",
            change=Change("in place: new certificates; agents reload them"),
        ),
    ] = 8760
    certificate_renewal_hours: Annotated[
        Hours,
        Setting(
            purpose="How many hours before a certificate expires its renewal is overdue, and alerts fire (default: 30 "
            "days). An update renews it in these hours, and in the whole second half of its validity",
            allowed="hours, 1 or more, at most 90 % of certificateValidityHours",
            change=Change("in place; applies from the next update on"),
        ),
    ] = 720
    server_dns_names: Annotated[
        CertifiedNames,
        Setting(
            purpose="Further names in the servers' certificate, such as those that external-dns publishes",
            allowed="a list of different DNS names, such as [consul.example.com, '*.example.com']",
            change=Change("in place, restarts no pod: a new certificate, which the servers reload"),
        ),
    ] = ()
    ca_keys: Annotated[
        Generations,
        key_generations(
            "The generations of the CA's key. The first one signs certificates; agents trust the CA of each",
            "in place, restarts no server unless cert-manager begins or stops signing; the update after one that "
            "removes a generation restarts the clients",
        ),
    ] = (1,)
    ca_certificates: Annotated[
        Certificates,
        Setting(
            purpose="CA certificates of your own, by generation in caKeys. The program makes the CAs of the other "
            "generations",
            allowed='a map such as {"1": "-----BEGIN CERTIFICATE-----…"}, up to the generation after those in '
            "caKeys: PEM, first the certificate of the CA that signs, then those of its issuers, each signed by the "
            "next; no private key",
            change=Change("in place; another key or subject for a generation in caKeys: refused"),
            secret=False,
        ),
    ] = {}
    ca_private_keys: Annotated[
        TextByGeneration,
        Setting(
            purpose="The private keys of caCertificates, by generation in caKeys",
            allowed='a secret map such as {"1": "-----BEGIN PRIVATE KEY-----…"}: PEM without a passphrase, for '
            "generations that are in caCertificates; each of them that is in caKeys needs a private key here or an "
            "issuer in caIssuers, except a CA with a smaller number than the first",
            change=Change("in place"),
            secret=True,
        ),
        Field(repr=False),
    ] = {}
    ca_issuers: Annotated[
        NameByGeneration,
        Setting(
            purpose="The ClusterIssuers of cert-manager that sign for the CAs in caCertificates, by generation in "
            "caKeys",
            allowed='a map such as {"1": "consul-ca"}: names of ClusterIssuers, for generations that are in '
            "caCertificates and not in caPrivateKeys",
            change=guarded("in place; adding an issuer to a generation that stays in caKeys, or removing it: refused"),
            secret=False,
        ),
    ] = {}
    certificate_keys: Annotated[
        SingleGeneration,
        Setting(
            purpose="The generation of the private keys of the agents' certificates",
            allowed="a list of one number from 1 to 999999",
            change=guarded("in place, restarts no pod: new keys and certificates, which agents reload"),
        ),
    ] = (1,)
    gossip_keys: Annotated[
        Generations,
        key_generations(
            "The generations of the gossip key. Agents encrypt with the first one, and accept messages with each",
            "in place, restarts no pod",
        ),
    ] = (1,)
    management_keys: Annotated[
        Generations,
        token_generations("the management token", "a new first number: rolling update of the servers; else in place"),
    ] = (1,)
    agent_keys: Annotated[
        Generations,
        token_generations(
            "the tokens of agents, DNS, Jobs and the pods of add-ons",
            "in place, restarts no agent; a new first number replaces pods of add-ons",
        ),
    ] = (1,)
    metrics_keys: Annotated[Generations, token_generations("the metrics token")] = (1,)
    service_keys: Annotated[
        Generations,
        token_generations("the tokens for other projects, such as serviceTokens, accessTokens and outsideAgents"),
    ] = (1,)
    snapshot_key: Annotated[
        int,
        Field(ge=1, le=99),
        Setting(
            purpose="The generation of the password that encrypts the snapshots",
            allowed="a number from 1 to 99",
            change=guarded("in place: the next snapshot changes the password; a smaller number is refused"),
        ),
    ] = 1

    @property
    def generations(self) -> dict[str, list[int]]:
        """Return the generations of each key, by its setting."""
        return generations(self.model_dump(by_alias=True))

    @property
    def issuer(self) -> str | None:
        """Return the ClusterIssuer of cert-manager that signs certificates; None if this program does."""
        return self.ca_issuers.get(str(self.ca_keys[0]))

    def early_renewal_hours(self, validity_hours: int) -> int:
        """Return how many hours before its expiry a certificate with this validity is renewed."""
        # An update must be able to renew every certificate that an alert reports.
        return max(validity_hours // 2, self.certificate_renewal_hours)

    def _conflicts(self) -> Iterator[Conflict]:
        validity, of_ca = self.certificate_validity_hours, self.ca_validity_hours
        if validity > of_ca:
            reason = f"certificateValidityHours is {validity}, but may be at most {of_ca}, which is caValidityHours"
            yield Conflict(["certificate_validity_hours", "ca_validity_hours"], reason)
        # A renewal soon after the last one would change the certificates at almost every update.
        if self.certificate_renewal_hours > (most := int(validity * 0.9)):
            reason = f"certificateRenewalHours is {self.certificate_renewal_hours}, but may be at most {most}"
            yield Conflict(
                ["certificate_renewal_hours", "certificate_validity_hours"],
                f"{reason}, which is 90 % of certificateValidityHours",
            )
        in_use, given = {*map(str, self.ca_keys)}, self.ca_certificates.keys()
        keys, issuers = self.ca_private_keys.keys(), self.ca_issuers.keys()
        if any(int(generation) > max(self.ca_keys) + 1 for generation in given):
            yield Conflict(["ca_certificates"])
        # A replaced CA no longer signs. After `consul-cluster adopt`, nobody has its private key.
        replaced = {str(generation) for generation in self.ca_keys if generation < self.ca_keys[0]}
        if keys - given or (in_use & given) - keys - issuers - replaced:
            yield Conflict(["ca_private_keys"])
        if issuers - given or issuers & keys:
            yield Conflict(["ca_issuers"])
