"""Restore a snapshot in a temporary Consul server, to see what it has before the cluster changes."""

import json
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.addons.vault_ca.vault_access import provider_config
from consul_cluster.basics.identity import COMPONENT_LABEL
from consul_cluster.cli.server import Server, agent_container
from consul_cluster.cli.snapshots.registrations import Registration
from consul_cluster.cli.snapshots.save import open_file
from consul_cluster.cli.temporary_pod import temporary_pod
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.scripts import with_library

# How long the server may take to lead.
_LEADER_SECONDS = 60

# How servers spread over the nodes, and containers that may need a server's volumes.
_OF_SERVERS_ONLY = ("affinity", "topologySpreadConstraints", "initContainers")

# The server accepts the management token of the cluster, so the same calls work for both. Consul creates this token
# again after it has restored a snapshot. If it cannot read a complete snapshot, the server ends: its log says why.
# The mesh is off. Otherwise the server would use the Vault of the snapshot's CA, with the token in the snapshot.
_RESTORE = with_library(f"""
cd /tmp
cat >file.snap
consul snapshot inspect file.snap >/dev/null
mkdir config
[ ! -e "$token" ] ||
    jq --raw-input '{{acl: {{enabled: true, tokens: {{initial_management: .}}}}}}' "$token" >config/acl.json
start_temporary_server {_LEADER_SECONDS} -config-dir=config -hcl='connect {{ enabled = false }}'
consul snapshot restore file.snap || {{ grep ^panic: agent.log || tail agent.log; exit 1; }}
""")

_PLACE = ("Address", "RootPKIPath", "IntermediatePKIPath")

# Other lines, and the rest of the CA's configuration, have secrets. They stay in the pod.
_DECODE = f"""
set -o pipefail
consul snapshot decode /tmp/file.snap |
    jq -c 'select(.Type == "Register"), (select(.Type == "ConnectCAConfig")
        | .Data |= {{Provider, Config: (.Config | {{{", ".join(_PLACE)}}})}})'
"""


@contextmanager
def temporary_server(server: Server, file: Path) -> Generator[Server]:
    """Yield a server with the data of the snapshot `file`, in a pod that has the cluster's version of Consul.

    Raises OperationError if the file is not a complete snapshot, or if this version cannot read it.
    """
    stateful_set = json.loads(server.kubectl("get", "statefulset", server.naming.name, "--output=json"))
    name = f"{server.naming.name}-temporary"
    print(f"Restoring {file} in a temporary server, which needs as much CPU and memory as a server", flush=True)
    with temporary_pod(server, name, server_template(stateful_set, server.naming.workload_labels(name))) as temporary:
        with open_file(file) as stream:
            try:
                temporary.run(_RESTORE, stdin=stream)
            except OperationError as error:
                raise OperationError(f"{file} cannot be restored; nothing was changed. {error}") from None
        yield temporary


def registrations_in(temporary: Server, vault: VaultCa, running: Server | None = None) -> list[Registration]:
    """Return the nodes, services and checks in the snapshot that a temporary server has restored.

    Call this before a restore of all data. Raises OperationError unless the snapshot's CA is Consul's built-in one, the
    declared `vault`, or the CA of the `running` cluster.
    """
    records = [json.loads(line) for line in temporary.run(_DECODE).splitlines()]
    declared = {"Provider": "vault", "Config": provider_config(vault)}
    for ca in (record["Data"] for record in records if record["Type"] == "ConnectCAConfig"):
        if ca["Provider"] in ("consul", "") or _place(ca) == _place(declared):
            continue
        if not running or _place(ca) != _place(running.call("connect/ca/configuration")):
            provider = " ".join(_place(ca)).strip()
            raise OperationError(
                f"The snapshot cannot be restored; nothing was changed. Its CA provider is {provider}; "
                "allowed: consul, or the address and both paths of vaultCa. This cluster would have no access to that "
                "CA, or would replace the certificate with which another cluster signs. If the old cluster is gone, "
                "set vaultCa to its address and paths: docs/how-to/addons/vault-ca.md, Restore a snapshot. If it runs, "
                "switch it to the built-in CA with consul connect ca set-config, and save a new snapshot. Or restore "
                "only keys, with consul-cluster restore --prefix: docs/how-to/migration.md, If the snapshot cannot be "
                "restored"
            )
    return [record["Data"] for record in records if record["Type"] == "Register"]


def _place(ca: Mapping[str, Any]) -> list[str]:
    """Return the provider of a CA's configuration, and for Vault the address and the paths."""
    return [ca["Provider"], *((ca["Config"].get(key) or "").strip("/") for key in _PLACE)]


def server_template(stateful_set: Mapping[str, Any], labels: Mapping[str, str]) -> dict[str, Any]:
    """Return the template of the pod, with the image and the management token of the servers. Pure.

    It has the labels and annotations that the cluster's owner adds to pods. `labels` replace those that select servers.
    The server uses only the loopback address, so no agent and no program reaches it.
    """
    metadata, spec = (stateful_set["spec"]["template"][key] for key in ("metadata", "spec"))
    server = agent_container(stateful_set["spec"]["template"])
    mounts = [mount for mount in server["volumeMounts"] if mount["name"] in ("acl", "tmp")]
    container = {key: server[key] for key in ("name", "image", "resources", "securityContext")}
    added = {key: value for key, value in metadata["labels"].items() if key != COMPONENT_LABEL}
    annotations = metadata.get("annotations", {}).items()
    return {
        "metadata": {
            "labels": {**added, **labels},
            "annotations": {key: value for key, value in annotations if not key.startswith("prometheus.io/")},
        },
        "spec": {
            **{key: value for key, value in spec.items() if key not in _OF_SERVERS_ONLY},
            "containers": [{**container, "volumeMounts": mounts}],
            "volumes": [volume for volume in spec["volumes"] if volume["name"] in ("acl", "tmp")],
        },
    }
