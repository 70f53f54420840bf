"""Recognize a container that runs a Consul agent, and read its configuration from flags, variables and files."""

import re
from collections.abc import Iterator, Sequence
from functools import reduce

from consul_cluster.cli.convert.documents import Document
from consul_cluster.cli.convert.inventory import Inventory, pod_of
from consul_cluster.cli.convert.trees import Tree, list_at, map_at, merged, text_at
from consul_cluster.cli.convert.yaml_text import load_json

UNREADABLE = "configuration"
"""The key that stands for a part of the configuration that cannot be read."""

# Such as -server, -datacenter=dc1 and -datacenter "dc1".
_FLAG = re.compile(r"""(?<!\S)--?([a-z][a-z-]+)(?:(?:=| +(?![-\\]))(?:'([^']*)'|"([^"]*)"|(\S*)))?""")

# A key of HCL that is not inside of a block.
_HCL_KEY = re.compile(r"""^"?([a-z_]+)"? *(?:= *"?|(?=\{))([^\s"]*)""", re.MULTILINE)

# The variables of Bitnami's image.
_VARIABLES = {
    "CONSUL_DATACENTER": "datacenter",
    "CONSUL_DOMAIN": "domain",
    "CONSUL_BOOTSTRAP_EXPECT": "bootstrap_expect",
    "CONSUL_RAFT_MULTIPLIER": "performance.raft_multiplier",
}

# Keys that an agent's configuration has, and a chart's values do not.
_AGENT_KEYS = {"data_dir", "retry_join", "bootstrap_expect", "bind_addr", "ca_file", "verify_outgoing"}


def is_agent(container: Tree) -> bool:
    """Return whether a container runs `consul agent`."""
    command = _command(container)
    official = re.search(r"(^|/)consul(-enterprise)?(-fips)?([:@]|$)", text_at(container, "image"))
    by_default = official and (not command or "/bitnami/" in command)
    by_entrypoint = "consul" in text_at(container, "image") and re.match(r"(\S*entrypoint\S* )?agent\b", command)
    return bool(by_default or by_entrypoint or re.search(r"(?<![\w-])consul[\s\\]+agent\b", command))


def is_agent_file(document: Document) -> bool:
    """Return whether a document is an agent's configuration, such as server.json, rather than a chart's values."""
    return not document.kind and not _AGENT_KEYS.isdisjoint(document.data)


def agent_config(workload: Document, container: Tree, inventory: Inventory, files: Sequence[Document] = ()) -> Tree:
    """Return an agent's configuration. As in Consul, flags override files. `files` stand for unread volumes."""
    variables = dict(_variables(workload, container, inventory))
    parts: list[Tree] = [{key: variables[name] for name, key in _VARIABLES.items() if variables.get(name)}]
    for _, found in config_volumes(workload, container, inventory):
        if found:
            texts = map_at(found.data, "data")
            parts += [_parsed(text_at(texts, key)) for key in sorted(texts) if key.endswith((".json", ".hcl"))]
        else:
            parts += [each.data for each in files]
    parts.append(_parsed(variables.get("CONSUL_LOCAL_CONFIG", "")))
    command = re.sub(r"\$[({]?(\w+)[)}]?", lambda found: variables.get(found[1]) or "$", _command(container))
    for name, *forms in _FLAG.findall(" ".join(re.split(r"\sagent\b", f" {command}", maxsplit=1)[1:])):
        value = "".join(forms)
        parts.append(_parsed(value) if name == "hcl" else {name.replace("-", "_"): value or True})
    if "bitnami" in text_at(container, "image"):
        parts.insert(0, {"server": variables.get("CONSUL_AGENT_MODE", "server") == "server"})
    elif not command:
        # The official image's default.
        parts.append({"dev": True})
    return reduce(merged, filter(None, parts), Tree())


def config_volumes(workload: Document, container: Tree, inventory: Inventory) -> Iterator[tuple[str, Document | None]]:
    """Yield the name of each ConfigMap or Secret that may have configuration, and the ConfigMap if it is there."""
    mounts = {text_at(each, "name"): text_at(each, "mountPath") for each in list_at(container, "volumeMounts")}
    folders = ["/consul/config", *re.findall(r"""-config-(?:dir|file)[= ]["']?(\S+)""", _command(container))]
    for volume in list_at(pod_of(workload.data), "spec", "volumes"):
        path = mounts.get(text_at(volume, "name"), "").rstrip("/")
        for source in (volume, *list_at(volume, "projected", "sources")) if path else ():
            secret = text_at(source, "secret", "secretName") or text_at(source, "secret", "name")
            if name := text_at(source, "configMap", "name"):
                yield name, inventory.find("ConfigMap", name, workload.namespace)
            elif secret and any(f"{each}/".startswith(f"{path}/") for each in folders):
                yield secret, None


def _command(container: Tree) -> str:
    """Return a container's command and arguments as one line. The value of -hcl is quoted, because it has spaces."""
    words = "\0".join(text_at(word) for key in ("command", "args") for word in list_at(container, key))
    return re.sub(r"\0--?hcl[=\0]([^\0'\"][^\0]*)", r" -hcl='\1'", words).replace("\0", " ")


def _variables(workload: Document, container: Tree, inventory: Inventory) -> Iterator[tuple[str, str]]:
    """Yield the names and values of a container's variables. A value that the files do not have is `$`."""

    def data(name: str) -> Tree:
        return map_at(found.data, "data") if (found := inventory.find("ConfigMap", name, workload.namespace)) else {}

    for each in list_at(container, "envFrom"):
        yield from ((name, text_at(value)) for name, value in data(text_at(each, "configMapRef", "name")).items())
    for each in list_at(container, "env"):
        reference = map_at(each, "valueFrom", "configMapKeyRef")
        referred = text_at(data(text_at(reference, "name")), text_at(reference, "key")) or "$"
        yield text_at(each, "name"), referred if map_at(each, "valueFrom") else text_at(each, "value")


def _parsed(text: str) -> Tree:
    """Return the keys of a configuration in JSON, or those at the top of one in HCL."""
    is_empty = not re.sub(r"(#|//).*|[\s{}]", "", text)
    return load_json(text) or dict(_HCL_KEY.findall(text)) or ({} if is_empty else {UNREADABLE: True})
