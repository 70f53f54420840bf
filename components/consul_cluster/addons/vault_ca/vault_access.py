"""What Consul is told about Vault, and what Vault must allow. Pure.

https://developer.hashicorp.com/consul/docs/secure-mesh/certificate/vault
"""

import json
from typing import Any

from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.basics.identity import ACCOUNT_DIR
from consul_cluster.basics.naming import Naming


def provider_config(vault: VaultCa) -> dict[str, Any]:
    """Return the configuration of Consul's CA provider. It has no token, and no path of a file."""
    return {
        "Address": vault.address,
        "RootPKIPath": vault.root_pki_path,
        "IntermediatePKIPath": vault.intermediate_pki_path,
        "AuthMethod": {"Type": "kubernetes", "MountPath": vault.auth_path, "Params": {"role": vault.role}},
    }


def capabilities(vault: VaultCa) -> dict[str, list[str]]:
    """Return what the servers must be allowed to do, by path in Vault."""
    return {
        f"{vault.root_pki_path}/root/sign-intermediate": ["update"],
        # The old root signs the new one when the mesh moves to another CA.
        f"{vault.root_pki_path}/root/sign-self-issued": ["sudo", "update"],
        f"{vault.intermediate_pki_path}/*": ["create", "read", "update", "delete", "list"],
        "auth/token/lookup-self": ["read"],
        "auth/token/renew-self": ["update"],
    }


def policy(vault: VaultCa) -> str:
    """Return the policy that the servers need, in HCL."""
    rules = capabilities(vault).items()
    return "\n".join(f'path "{path}" {{ capabilities = {json.dumps(allowed)} }}' for path, allowed in rules)


def trust(vault: VaultCa) -> dict[str, str]:
    """Return the variable in which Vault's client library finds the CA of Vault's own certificate, if there is one."""
    return {"VAULT_CACERT_BYTES": vault.ca_certificate} if vault.ca_certificate else {}


def check_environment(naming: Naming, vault: VaultCa) -> dict[str, str]:
    """Return the variables of scripts/check_vault.sh, except for `trust`."""
    # A narrower rule overrides that for the whole secrets engine, so ask also about the paths that Consul uses.
    used = ("intermediate/generate/internal", "intermediate/set-signed", "roles/leaf-cert", "sign/leaf-cert")
    return {
        "VAULT": json.dumps(provider_config(vault)),
        "NEEDED": json.dumps(
            capabilities(vault) | {f"{vault.intermediate_pki_path}/{path}": ["update"] for path in used}
        ),
        "POLICY": policy(vault),
        "ACCOUNT": f"{naming.namespace}/{naming.name}",
        "ACCOUNT_DIR": ACCOUNT_DIR,
    }
