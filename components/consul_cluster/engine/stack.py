"""What the engine knows about the stack that runs, and its SDK has no function for."""

import os
import time
from collections.abc import Hashable, Mapping
from typing import Any

import pulumi
from pulumi.runtime.config import CONFIG, get_config_env, is_config_secret

from consul_cluster.engine.mocks import is_mocked

OLDEST_ENGINE = "3.259.0"
"""The oldest version of Pulumi on which the component has run."""

# A function of the engine, behind listResourceOutputs of Pulumi's Node.js SDK: the outputs of every resource in the
# state of a stack, also of the one that runs.
_READ_STATE = "pulumi:pulumi:readStackResourceOutputs"
_READS = 20
_READ_INTERVAL_SECONDS = 0.1

REFRESH_VARIABLE = "PULUMI_OPTION_REFRESH"
"""Pulumi's variable for the option --refresh. `consul-cluster preview` sets it to false if it has no cluster."""

State = Mapping[str, Any]
"""The outputs of each resource, by URN."""


def require_engine() -> None:
    """Raise RunError if Pulumi is too old."""
    if is_mocked():
        return
    try:
        pulumi.require_pulumi_version(f">={OLDEST_ENGINE}")
    except Exception as error:
        # The SDK has no class for this error.
        if "version" not in str(error):
            raise
        raise pulumi.RunError(
            f"Pulumi {OLDEST_ENGINE} or later is needed: https://www.pulumi.com/docs/install/"
        ) from None


def stack_name() -> str:
    """Return the full name of the stack that runs: ORGANIZATION/PROJECT/STACK."""
    return f"{pulumi.get_organization()}/{pulumi.get_project()}/{pulumi.get_stack()}"


def this_run() -> Hashable:
    """Return what stands for this run of the program. With the Automation API, one process has several."""
    return pulumi.runtime.get_root_resource()


def stack_config() -> tuple[dict[str, Any], list[str]]:
    """Return the stack's whole configuration, and the keys of its secrets. `pulumi.Config` cannot list keys."""
    config = {**get_config_env(), **CONFIG.get()}
    return config, [key for key in config if is_config_secret(key)]


def read_state(reads: int = _READS) -> State:
    """Return the state of the stack that runs. Try at most `reads` times."""
    try:
        state: dict[str, Any] = pulumi.runtime.invoke(_READ_STATE, {"stackName": stack_name()}).value or {}
    except Exception:
        # The engine writes the state at the same time. A read of a file:// backend then may fail: the file with the
        # attributes of the state's file is empty for a moment.
        if reads == 1:
            raise
        time.sleep(_READ_INTERVAL_SECONDS)
        return read_state(reads - 1)
    return {urn: resource["outputs"] for urn, resource in state.get("outputs", {}).items()}


def is_connected() -> bool:
    """Return whether the program may read from Kubernetes. A unit test must not reach its author's cluster."""
    return not is_mocked() and not (pulumi.runtime.is_dry_run() and os.environ.get(REFRESH_VARIABLE) == "false")
