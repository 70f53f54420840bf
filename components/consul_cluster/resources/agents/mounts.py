"""The volumes with the files that agents and Jobs read: configuration, certificates, gossip keys, tokens."""

from collections.abc import Mapping

import pulumi
from pulumi_kubernetes.core.v1 import KeyToPathArgsDict, SecretVolumeSourceArgsDict, VolumeArgsDict, VolumeMountArgsDict

from consul_cluster.resources.agents.token_secrets import Acl, token_file
from consul_cluster.resources.consul.agent_config import (
    ACL_DIR,
    CA_CERTIFICATE,
    CONFIG_DIR,
    GOSSIP_DIR,
    MANAGEMENT_DIR,
    MANAGEMENT_TOKEN,
    TLS_DIR,
)
from consul_cluster.resources.kubernetes.pod import FILE_MODE

CONFIG_MOUNT: VolumeMountArgsDict = {"name": "config", "mount_path": CONFIG_DIR, "read_only": True}
GOSSIP_MOUNT: VolumeMountArgsDict = {"name": "gossip", "mount_path": GOSSIP_DIR, "read_only": True}
MANAGEMENT_MOUNT: VolumeMountArgsDict = {"name": "management", "mount_path": MANAGEMENT_DIR, "read_only": True}
TLS_MOUNT: VolumeMountArgsDict = {"name": "tls", "mount_path": TLS_DIR, "read_only": True}

# The file with the pod's own token. CONSUL_HTTP_TOKEN_FILE has its path, so `consul` commands in the pod need no flag.
_TOKEN = "token"  # noqa: S105 - a file's name


def tls_volume(secret: pulumi.Output[str], files: Mapping[str, str] | None = None) -> VolumeArgsDict:
    """Return a volume with files of a Secret: the CA certificate, and `files`, a map from file names to keys."""
    return {
        "name": TLS_MOUNT["name"],
        "secret": {
            "secret_name": secret,
            "default_mode": FILE_MODE,
            "items": [
                {"key": key, "path": path} for path, key in {CA_CERTIFICATE: CA_CERTIFICATE, **(files or {})}.items()
            ],
        },
    }


def gossip_volume(secret: str, optional: bool = False) -> VolumeArgsDict:
    """Return a volume with the gossip keys, which are in the Secret with this name."""
    source: SecretVolumeSourceArgsDict = {"secret_name": secret, "default_mode": FILE_MODE}
    if optional:
        source["optional"] = True
    return {"name": GOSSIP_MOUNT["name"], "secret": source}


def token_volumes(acl: Acl | None, role: str, *keys: str) -> list[VolumeArgsDict]:
    """Return a volume with the role's token and the given keys of the Secret; no volume if ACLs are disabled."""
    if acl is None:
        return []
    items: list[KeyToPathArgsDict] = [
        {"key": token_file(role), "path": _TOKEN},
        *({"key": key, "path": key} for key in keys),
    ]
    secret: SecretVolumeSourceArgsDict = {
        "secret_name": acl.agents,
        "default_mode": FILE_MODE,
        "items": items,
    }
    return [{"name": "acl", "secret": secret}]


def token_mounts(acl: Acl | None) -> list[VolumeMountArgsDict]:
    """Return the mount of the volume that `token_volumes` returns; none if ACLs are disabled."""
    return [{"name": "acl", "mount_path": ACL_DIR, "read_only": True}] if acl else []


def token_environment(acl: Acl | None) -> dict[str, str]:
    """Return the environment variable that tells `consul` where the pod's token is; none if ACLs are disabled."""
    return {"CONSUL_HTTP_TOKEN_FILE": f"{ACL_DIR}/{_TOKEN}"} if acl else {}


def management_environment(acl: Acl | None) -> dict[str, str]:
    """Return the environment variable with the path of the management token, which exists before the ACL Job runs."""
    return {"MANAGEMENT_TOKEN_FILE": f"{ACL_DIR}/{MANAGEMENT_TOKEN}"} if acl else {}


def management_volume(acl: Acl) -> VolumeArgsDict:
    """Return a volume with the management tokens of all generations, mounted by MANAGEMENT_MOUNT."""
    secret: SecretVolumeSourceArgsDict = {"secret_name": acl.management.metadata.name, "default_mode": FILE_MODE}
    return {"name": MANAGEMENT_MOUNT["name"], "secret": secret}
