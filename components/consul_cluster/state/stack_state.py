"""Find a cluster's resources in the stack's state. Pure."""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from consul_cluster.basics.identity import COMPONENT_TYPE, REPLICAS_ANNOTATION
from consul_cluster.engine.stack import State

STASH_TYPE = "pulumi:index:Stash"
NAMESPACE_TYPE = "kubernetes:core/v1:Namespace"
CONFIG_MAP_TYPE = "kubernetes:core/v1:ConfigMap"
SECRET_TYPE = "kubernetes:core/v1:Secret"  # noqa: S105 - a type

OUTPUTS_TYPE = f"{COMPONENT_TYPE}Outputs"
"""The type of the child that has a copy of the component's outputs."""


def qualified_type(urn: str) -> str:
    """Return the type of a resource after those of its parents, joined by `$`."""
    return urn.split("::")[2]


def last_outputs(state: State, name: str) -> dict[str, Any]:
    """Return the outputs that the last update has given the cluster of this name."""
    own = (outputs for urn, outputs in state.items() if urn.endswith(f"{COMPONENT_TYPE}::{name}"))
    return next(filter(None, (*own, *outputs_of(state, OUTPUTS_TYPE, name).values())), dict[str, Any]())


def outputs_of(state: State, kind: str, name: str) -> dict[str, dict[str, Any]]:
    """Return the outputs of the children of ConsulClusters with this type and name, by URN."""
    return {urn: outputs for urn, outputs in state.items() if urn.endswith(f"{COMPONENT_TYPE}${kind}::{name}")}


def objects_in(state: State, kind: str, name: str, namespace: str) -> Iterator[dict[str, Any]]:
    """Yield the outputs of the children with this type and name whose objects are in the namespace."""
    for outputs in outputs_of(state, kind, name).values():
        # After an interrupted `consul-cluster adopt`, there may be no metadata.
        if outputs.get("metadata", {}).get("namespace") == namespace:
            yield outputs


def advertised(state: State, config_map: str, namespace: str) -> dict[str, str]:
    """Return the addresses in a ConfigMap with files for agents, by the agent's name."""
    return addresses_in(next(objects_in(state, CONFIG_MAP_TYPE, config_map, namespace), dict[str, Any]()))


def addresses_in(config_map: Mapping[str, Any]) -> dict[str, str]:
    """Return the addresses in such a ConfigMap, by the agent's name."""
    files: dict[str, str] = config_map.get("data") or {}
    try:
        configs = {file.removesuffix(".json"): json.loads(text) for file, text in files.items()}
        return {agent: config["advertise_addr"] for agent, config in configs.items() if config}
    except (KeyError, TypeError, ValueError):
        # Somebody has changed the ConfigMap. This update restores it.
        return {}


def children(state: State, kind: str) -> list[dict[str, Any]]:
    """Return the outputs of all resources of a type whose objects have been created."""
    found = (outputs for urn, outputs in state.items() if qualified_type(urn).endswith(f"${kind}"))
    return [outputs for outputs in found if "uid" in outputs.get("metadata", ())]


def declared_replicas(stateful_set: Mapping[str, Any]) -> int:
    """Return the replicas that Pulumi has last given to the servers' StatefulSet, or else the present ones."""
    replicas = stateful_set.get("spec", {}).get("replicas", 0)
    return int(stateful_set.get("metadata", {}).get("annotations", {}).get(REPLICAS_ANNOTATION, replicas))


def servers_in(stateful_set: Mapping[str, Any]) -> int:
    """Return how many of its replicas are servers. Those that somebody has added have no address, and cannot start."""
    return min(int(stateful_set.get("spec", {}).get("replicas", 0)), declared_replicas(stateful_set))
