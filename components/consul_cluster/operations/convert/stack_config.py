"""The settings that the preview accepts, and their text for Pulumi.STACK.yaml."""

import json
from collections.abc import Sequence
from textwrap import indent

from consul_cluster.addons.config_entries.stack_entries import unusable_entries
from consul_cluster.addons.gateways.gateway_entries import unusable_gateways
from consul_cluster.addons.helm_values import counterpart
from consul_cluster.addons.mesh.mesh_agents import closed_routes
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT, PROJECT
from consul_cluster.basics.naming import Naming
from consul_cluster.consul.merged_config import refused_configs
from consul_cluster.operations.convert.outcomes import Carried, Note
from consul_cluster.operations.convert.plain_secrets import secrets_in
from consul_cluster.operations.convert.trees import Tree, at, leaves, list_at, merged
from consul_cluster.operations.convert.yaml_text import dump
from consul_cluster.settings import Problem, SettingsError
from consul_cluster.settings.problems import NOT_SHOWN

# What a stack's file has in any case.
_REQUIRED = {"environment": "development", "storageClass": "standard"}

_STORAGE_GUESS = "Check the name with kubectl get storageclass. Leave storageClass out if the stack has storageNodes"

# Keys of Consul's configuration for the features that stay out, and the chart's value for each.
_UNSUPPORTED = {
    **dict.fromkeys(("ca_provider", "ca_config"), "global.secretsBackend"),
    **dict.fromkeys(("retry_join_wan", "primary_gateways", "primary_datacenter"), "global.federation"),
    "enable_mesh_gateway_wan_federation": "global.federation",
}


def stack_config(parts: Sequence[Carried]) -> tuple[str, list[Note]]:
    """Return the block `config:` with each part that fits those before it, and a note for each other part."""
    config: Tree = {}
    comments: dict[str, list[str]] = {}
    notes: list[Note] = []
    # A refused part gets a second try at the end: an intention may need a gateway, which needs other entries.
    queue = [*parts]
    for index, part in enumerate(queue):
        reason = _refusal(config, part.settings)
        if reason and index < len(parts):
            queue.append(part)
        elif reason:
            notes.append(Note(part.source, part.key, reason))
        else:
            config = merged(config, part.settings, joins_lists=True)
            above = comments.setdefault(next(iter(part.settings)), [])
            above += [each for each in part.comments if each not in above]
    if "storageClass" not in config:
        config["storageClass"], comments["storageClass"] = _REQUIRED["storageClass"], [f"# {_STORAGE_GUESS}"]
        notes.append(Note("", "", f"the files name no StorageClass. {_STORAGE_GUESS}", needs_action=False))
    keys = [entry.key for entry in Settings.entries() if entry.key in config]
    block = "".join(dump({f"{PROJECT}:{key}": config[key]}, comments.get(key, ())) for key in keys)
    return f"config:\n{indent(block, '  ')}", notes


def _refusal(config: Tree, part: Tree) -> str:
    """Return why the settings cannot have one more part, and what to do; or an empty string."""
    for keys, value in leaves(part):
        for key in _UNSUPPORTED.keys() & keys:
            return counterpart(_UNSUPPORTED[key]).advice
        if at(config, *keys) not in (None, value) and not list_at(value):
            return f"another key gives {keys[0]} a different value: choose one"
    if any(secrets_in(part)):
        return "it seems to have a secret: the stack creates its own tokens and keys; mount others with extraVolumes"
    larger = merged(config, part, joins_lists=True)
    problems = problems_with(larger) if larger != config else []
    return ". ".join(str(problem._replace(value=NOT_SHOWN)).removeprefix(f"{PROJECT}:") for problem in problems)


def problems_with(config: Tree) -> list[Problem]:
    """Return what the preview of a new cluster refuses. The other checks in checks.py do not apply here."""
    texts = {key: value if isinstance(value, str) else json.dumps(value) for key, value in (_REQUIRED | config).items()}
    try:
        settings = Settings.parse(texts)
        settings.check_new_cluster()
    except SettingsError as error:
        return error.problems
    naming = Naming(AGENT, settings.namespace)
    return [
        *refused_configs(naming, settings, closed_routes(settings)),
        *unusable_entries(naming, settings),
        *unusable_gateways(settings),
    ]
