"""The setting for Vault as the CA of the service mesh. Pure."""

from collections.abc import Iterator
from typing import Annotated, Self

from cryptography import x509
from pydantic import AfterValidator, BeforeValidator, model_validator
from pydantic.alias_generators import to_camel

from consul_cluster.addons.peering.settings import PeerSettings
from consul_cluster.settings.kubernetes_syntax import SUBDOMAIN
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.setting import Setting, rolling
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import Host, SettingsModel, Word, has_valid_port, matching, only
from consul_cluster.settings.written_forms import as_pem, without_slash

_REQUIRED = ("address", "role", "root_pki_path", "intermediate_pki_path")

_NAME = r"\w[\w.-]*"
_URL_ALLOWED = "a URL without a path, such as https://vault-active.vault.svc:8200"


def _certificates(text: str) -> str:
    """Return certificates in PEM. Raises Refusal for other text, which may be a private key."""
    try:
        if not text or ("PRIVATE KEY" not in text and x509.load_pem_x509_certificates(text.encode())):
            return text.replace("\r\n", "\n")
    except ValueError:
        pass
    raise Refusal(allowed="one or more certificates in PEM, without a private key", value=NOT_SHOWN)


_Url = Annotated[
    Host,
    AfterValidator(without_slash),
    matching(rf"(https?://{SUBDOMAIN}(:[0-9]{{1,5}})?)?", _URL_ALLOWED),
    only(has_valid_port, _URL_ALLOWED),
]
_Path = Annotated[
    Word,
    AfterValidator(lambda path: path.strip("/")),
    matching(f"({_NAME}(/{_NAME})*)?", "a path in Vault, such as connect-root", 255),
]


class VaultCa(SettingsModel):
    """How the servers log in to Vault, and the two PKI secrets engines that they use."""

    address: _Url = ""
    role: Annotated[Word, matching(f"({_NAME})?", "the name of a role in Vault", 255)] = ""
    root_pki_path: _Path = ""
    intermediate_pki_path: _Path = ""
    auth_path: Annotated[_Path, only(bool, "a path in Vault, such as kubernetes")] = "kubernetes"
    ca_certificate: Annotated[Word, BeforeValidator(as_pem), AfterValidator(_certificates)] = ""
    enabled: bool = True

    @property
    def is_on(self) -> bool:
        """Return whether Vault is to sign the mesh's certificates."""
        return bool(self.address) and self.enabled

    @model_validator(mode="after")
    def _is_complete(self) -> Self:
        if self.model_dump(exclude_defaults=True):
            if missing := [to_camel(name) for name in _REQUIRED if not getattr(self, name)]:
                raise Refusal(f"it lacks {', '.join(missing)}", value=NOT_SHOWN)
            if self.root_pki_path == self.intermediate_pki_path:
                reason = "Consul would replace the root CA: choose another path than rootPkiPath"
                raise Refusal(reason, path=".intermediatePkiPath", value=self.intermediate_pki_path)
        return self


class VaultSettings(PeerSettings):
    """The setting for Vault as the CA of the service mesh."""

    vault_ca: Annotated[
        VaultCa,
        Setting(
            purpose="The Vault that signs the certificates of the service mesh instead of Consul's built-in CA. The "
            "servers log in with their ServiceAccount. `enabled: false` moves the mesh back to the built-in CA",
            allowed="{address, role, rootPkiPath, intermediatePkiPath, authPath, caCertificate, enabled}, of which the "
            "first four are required. In production, the address has HTTPS. Needs aclEnabled, and no outsideAgents",
            change=rolling(
                "a rolling update when it is added or removed, and when `caCertificate` changes; otherwise in place. "
                "Its removal is refused while Vault is the CA"
            ),
        ),
    ] = VaultCa()

    def _conflicts(self) -> Iterator[Conflict]:
        if reason := self.vault_ca.address and self._why_no_vault():
            yield Conflict(["vault_ca"], reason, ".address", self.vault_ca.address)

    def _why_no_vault(self) -> str:
        if not self.acl_enabled:
            return "without ACLs, anybody could change the CA: set aclEnabled to true"
        if self.switches_off("connect"):
            return "serverConfig turns off the service mesh: remove connect.enabled there"
        if self.outside_agents:
            return (
                "agents outside Kubernetes get their certificates from this CA, so they could not start while Vault is "
                "sealed: remove this setting or outsideAgents"
            )
        if self.production and not self.vault_ca.address.startswith("https:"):
            return (
                "without TLS, the network sees the servers' tokens, and a frozen Vault blocks a new leader: use https"
            )
        return ""
