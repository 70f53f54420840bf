"""The setting `vaultCa` from the chart's values for Vault."""

from collections.abc import Iterator

from consul_cluster.addons.helm_values import counterpart
from consul_cluster.cli.convert.outcomes import Carried, Note, Outcome
from consul_cluster.cli.convert.trees import Tree, text_at

# The values below `global.secretsBackend.vault`, by the key in the setting.
_KEYS = {
    "address": "connectCA.address",
    "role": "consulServerRole",
    "rootPkiPath": "connectCA.rootPKIPath",
    "intermediatePkiPath": "connectCA.intermediatePKIPath",
    "authPath": "connectCA.authMethodPath",
}

_BY_HAND = {
    "connectCA.intermediatePKIPath": "two clusters cannot share this path: give the stack a new secrets engine, and "
    "bind the role to its servers' ServiceAccount (docs/how-to/addons/vault-ca.md)",
    "ca.secretName": "the stack does not read this Secret: copy its certificate to vaultCa.caCertificate",
    "connectCA.additionalConfig": "vaultCa has no further options, and none for Vault's namespaces: set the "
    "certificates' lifetimes and key types with consul connect ca set-config",
    "vaultNamespace": "the namespaces of Vault Enterprise are not supported: use paths in the root namespace",
}


def vault_outcomes(origin: Carried, vault: Tree) -> Iterator[Outcome]:
    """Yield the outcomes of `global.secretsBackend`, whose group `vault` is enabled."""

    def value(path: str) -> str:
        return text_at(vault, *path.split(".")).strip().removeprefix("{}").strip()

    # With one of these empty, the chart uses the built-in CA.
    is_ca = all(value(path) for key, path in _KEYS.items() if key not in ("role", "authPath"))
    yield Note(origin.source, origin.key, counterpart(origin.key).advice, needs_action=not is_ca)
    if not is_ca:
        return
    settings = {"vaultCa": {key: value(path) for key, path in _KEYS.items() if value(path)}}
    yield origin._replace(key=f"{origin.key}.vault.connectCA", settings=settings)
    yield from (
        Note(origin.source, f"{origin.key}.vault.{path}", text) for path, text in _BY_HAND.items() if value(path)
    )
