"""Read from Kubernetes objects what the lost state contained. Pure."""

import base64
import json
import re
from collections.abc import Callable, Mapping, Sequence
from itertools import count, takewhile
from typing import Any

from consul_cluster.basics.kubectl import Object
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.server import agent_container
from consul_cluster.resources.consul.acl_tokens import DESCRIPTION_PREFIX, RECOVERY
from consul_cluster.resources.consul.agent_config import KEYRING_FILE, SERVER_ACL
from consul_cluster.settings.generations import GOSSIP_KEYS, TOKEN_SETTINGS, generation_name

GENERATED = "[0-9a-f]{8}"
"""A pattern for the end of a name that Pulumi generates."""

Files = Mapping[str, str]
"""The files of a Secret, by name."""


def files(secret: Object) -> Files:
    """Return the files of a Secret."""
    data: dict[str, str] = secret.get("data") or {}
    return {name: base64.b64decode(content).decode() for name, content in data.items()}


def passwords(naming: Naming, generations: Mapping[str, Sequence[int]], secrets: Sequence[Object]) -> dict[str, str]:
    """Return the value of each RandomPassword from which the cluster's keys or tokens are derived, by its name.

    `generations` are those of each key that the settings declare, and `secrets` are all Secrets of the namespace.
    """
    by_name = {secret["metadata"]["name"]: secret for secret in secrets}
    keyring = json.loads(files(by_name[naming.gossip])[KEYRING_FILE])
    found = {
        generation_name(f"{naming.name}-gossip", generation): key
        for generation, key in zip(generations[GOSSIP_KEYS], keyring, strict=False)
    }
    if naming.agent_acl in by_name:
        agents = files(by_name[naming.agent_acl])
        used = json.loads(agents[SERVER_ACL])["acl"]["tokens"]
        tokens = [json.loads(request) for request in _newest(secrets, naming.acl, used["initial_management"]).values()]
        seeds = {
            generation: _token_ids(tokens, generation)
            for setting in TOKEN_SETTINGS
            for generation in generations[setting]
        }
        seeds[generations["agentKeys"][0]][RECOVERY] = used["agent_recovery"]
        found |= {
            generation_name(f"{naming.name}-acl", generation): json.dumps(seed) for generation, seed in seeds.items()
        }
    for number, password in _newest(secrets, f"{naming.name}-snapshot-passwords").items():
        found[generation_name(f"{naming.name}-snapshot", int(number))] = password
    return found


def _newest(secrets: Sequence[Object], name: str, text: str = "") -> Files:
    """Return the files of the newest Secret that contains `text`, and whose name Pulumi has generated from `name`.

    Return no files if there is no such Secret.
    """
    generated = re.compile(f"{re.escape(name)}-{GENERATED}")
    found = [secret for secret in secrets if generated.fullmatch(secret["metadata"]["name"])]
    found.sort(key=lambda secret: secret["metadata"]["creationTimestamp"], reverse=True)
    matching = [content for content in map(files, found) if text in "".join(content.values())]
    return matching[0] if matching else {}


def _token_ids(tokens: Sequence[Mapping[str, str]], generation: int) -> dict[str, str]:
    """Return the IDs of a generation of the tokens, by the names from which `acl_tokens` derives IDs."""
    ids: dict[str, str] = {}
    suffix = generation_name("", generation)
    for token in tokens:
        name = token["Description"].removeprefix(DESCRIPTION_PREFIX)
        if name.endswith(suffix):
            name = name.removesuffix(suffix)
            ids |= {name: token["SecretID"], f"{name}/accessor": token["AccessorID"]}
    return ids


def record(servers: Object, claims: Sequence[Object]) -> dict[str, int]:
    """Return the values of the record (consul_cluster.state.update) that do not follow from the settings.

    `servers` is the servers' StatefulSet, and `claims` are all PersistentVolumeClaims of the namespace.
    """
    (template,) = servers["spec"]["volumeClaimTemplates"]
    name = template["metadata"]["name"]
    own = re.compile(rf"{re.escape(name)}-{re.escape(servers['metadata']['name'])}-(\d+)")
    ordinals = [int(found[1]) for claim in claims if (found := own.fullmatch(claim["metadata"]["name"]))]
    return {"attempt": int(name.partition("-")[2] or 1), "serversSoFar": max(ordinals) + 1}


def storage(servers: Object, volumes: Callable[[], Sequence[Object]]) -> dict[str, Any]:
    """Return the record's values for the volumes of a stack that has chosen them by itself.

    `servers` is the servers' StatefulSet. `volumes` returns all PersistentVolumes, and is called only for local ones.
    """
    (template,) = servers["spec"]["volumeClaimTemplates"]
    metadata = servers["metadata"]
    if not folder(servers, metadata["namespace"]):
        return {"storageClass": template["spec"].get("storageClassName", ""), "storageNodes": []}
    prefix = f"{metadata['namespace']}-{template['metadata']['name']}-{metadata['name']}-"
    by_name = {volume["metadata"]["name"]: volume for volume in volumes()}
    own = (by_name[name] for name in takewhile(by_name.__contains__, (f"{prefix}{each}" for each in count())))
    terms = (volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0] for volume in own)
    return {"storageClass": "", "storageNodes": [term["matchExpressions"][0]["values"][0] for term in terms]}


def folder(servers: Object, namespace: str) -> dict[str, Any]:
    """Return the outputs of the RandomId in the name of the servers' folder; none with a StorageClass.

    `servers` is the servers' StatefulSet.
    """
    for mount in agent_container(servers["spec"]["template"])["volumeMounts"]:
        if found := re.match(rf"{re.escape(namespace)}-([0-9a-f]{{8}})\b", mount.get("subPathExpr", "")):
            value = bytes.fromhex(found[1])
            url_safe = base64.urlsafe_b64encode(value).decode().rstrip("=")
            return {
                "id": url_safe,
                "b64Url": url_safe,
                "b64Std": base64.b64encode(value).decode(),
                "dec": str(int.from_bytes(value)),
                "hex": found[1],
            }
    return {}


def confirmed(clients: Object) -> dict[str, int]:
    """Return the values of the mark (consul_cluster.state.record) that do not follow from the settings.

    `clients` is the clients' StatefulSet or DaemonSet.
    """
    agent = agent_container(clients["spec"]["template"])
    environment = {variable["name"]: variable.get("value") for variable in agent["env"]}
    removed = int(environment.get("REMOVED_CAS", 0))
    return {"removedCas": removed, "clientsRestartedFor": removed}
