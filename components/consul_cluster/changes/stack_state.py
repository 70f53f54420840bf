"""Read the stack's state: the outputs of all resources that earlier updates have created."""

import json
import time
from collections.abc import Iterator, Mapping
from typing import Any

import pulumi

from consul_cluster.identity import COMPONENT_TYPE

# A function of the engine, behind listResourceOutputs of Pulumi's Node.js SDK: the outputs of every resource in the
# state of a stack, also of the one that runs.
_READ_STATE = "pulumi:pulumi:readStackResourceOutputs"
_READS = 20
_READ_INTERVAL_SECONDS = 0.1

State = Mapping[str, Any]
"""The outputs of each resource, by URN."""


def stack_name() -> str:
    """Return the full name of the stack that runs: ORGANIZATION/PROJECT/STACK."""
    return f"{pulumi.get_organization()}/{pulumi.get_project()}/{pulumi.get_stack()}"


def read_state(reads: int = _READS) -> State:
    """Return the state of the stack that runs. Try at most `reads` times."""
    try:
        state: dict[str, Any] = pulumi.runtime.invoke(_READ_STATE, {"stackName": stack_name()}).value
    except Exception:
        # The engine writes the state at the same time. A read of a file:// backend then may fail: the file with the
        # attributes of the state's file is empty for a moment.
        if reads == 1:
            raise
        time.sleep(_READ_INTERVAL_SECONDS)
        return read_state(reads - 1)
    return {urn: resource["outputs"] for urn, resource in state.get("outputs", {}).items()}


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
    for outputs in objects_in(state, "kubernetes:core/v1:ConfigMap", config_map, namespace):
        files: dict[str, str] = outputs.get("data") or {}
        try:
            configs = {file.removesuffix(".json"): json.loads(text) for file, text in files.items()}
            return {agent: config["advertise_addr"] for agent, config in configs.items() if config}
        except (KeyError, TypeError, ValueError):
            # Somebody has changed the ConfigMap. This update restores it.
            return {}
    return {}
