"""The sizes that Linux and Kubernetes allow, with the largest cluster that the settings allow."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import name_problem
from consul_cluster.settings import ResourceAmounts, Resources
from tests.support.graph import SNAPSHOTS, declare, production

LONGEST_NAME = "n" * 38
LONGEST_LABEL = "l" * 59

# MAX_ARG_STRLEN in Linux' include/uapi/linux/binfmts.h: 32 pages, for an argument or NAME=VALUE with the final zero.
MOST_ARGUMENT_BYTES = 32 * 4096 - 1

# Kubernetes' limit for the data of a Secret or a ConfigMap. That of etcd for an object is 1.5 MiB.
MOST_OBJECT_BYTES = 1024 * 1024

LARGEST = {
    "StatefulSet": production(namespace="n" * 63, client_replicas=5000, **SNAPSHOTS),
    "lists": production(
        client_namespaces=(f"{LONGEST_LABEL}0000", *(f"{LONGEST_LABEL}{n:04}" for n in range(1, 2000))),
        server_addresses=("10.0.0.1", "10.0.0.2", "10.0.0.3"),
        outside_agents={f"{LONGEST_LABEL}{n:04}": f"10.1.{n // 250}.{n % 250}" for n in range(1000)},
        service_tokens=tuple(f"{LONGEST_LABEL}{n:04}" for n in range(1000)),
        service_logins=tuple(f"{LONGEST_LABEL}0000/{LONGEST_LABEL}{n:04}" for n in range(1000)),
        service_keys=(2, 1),
    ),
    "agents": production(
        server_addresses=("10.0.0.1", "10.0.0.2", "10.0.0.3"),
        outside_agents={f"{LONGEST_LABEL}{n:04}": f"10.1.{n // 250}.{n % 250}" for n in range(2000)},
        service_keys=(2, 1),
    ),
    "texts and a DaemonSet": production(
        namespace="n" * 63,
        client_kind="DaemonSet",
        server_config={"a": "x" * 300_000},
        client_config={"a": "x" * 300_000},
        extra_environment={f"A{n}": "x" * 131_000 for n in range(2)},
        extra_metadata={"pods": {"annotations": {"a": "x" * 250_000}}},
    ),
}


def arguments(value: Any) -> Iterator[str]:
    """Yield each argument and each environment variable of the containers in an object."""
    if isinstance(value, list):
        for item in value:
            yield from arguments(item)
    elif isinstance(value, dict):
        yield from (*value.get("command", ()), *value.get("args", ()))
        yield from (f"{variable['name']}={variable.get('value')}" for variable in value.get("env", ()))
        for item in value.values():
            yield from arguments(item)


def test_the_name_is_the_longest() -> None:
    assert not name_problem(LONGEST_NAME)
    assert name_problem(f"{LONGEST_NAME}n")


@pytest.mark.parametrize("settings", LARGEST.values(), ids=LARGEST)
def test_the_largest_cluster_stays_below_the_limits(settings: Settings) -> None:
    resources = declare(settings, name=LONGEST_NAME).inputs
    kubernetes = {name: inputs for name, inputs in resources.items() if "metadata" in inputs or "spec" in inputs}
    longest = {name: max(map(len, arguments(inputs)), default=0) for name, inputs in kubernetes.items()}
    assert longest[f"Job {LONGEST_NAME}-health"]
    assert {name: size for name, size in longest.items() if size > MOST_ARGUMENT_BYTES} == {}
    sizes = {name: len(json.dumps(inputs)) for name, inputs in kubernetes.items()}
    assert {name: size for name, size in sizes.items() if size > MOST_OBJECT_BYTES} == {}


def containers(value: Any) -> Iterator[dict[str, Any]]:
    """Yield each container in an object."""
    if isinstance(value, list):
        for item in value:
            yield from containers(item)
    elif isinstance(value, dict):
        yield from (*value.get("containers", ()), *value.get("initContainers", ()))
        for item in value.values():
            yield from containers(item)


def test_two_settings_limit_the_processors_of_every_container() -> None:
    """A namespace with a quota for CPU limits refuses pods without one: docs/how-to/troubleshooting.md."""
    limited = Resources(requests=ResourceAmounts(cpu="1"), limits=ResourceAmounts(cpu="2"))
    settings = production(server_resources=limited, client_resources=limited, **SNAPSHOTS)
    found = [container for inputs in declare(settings).inputs.values() for container in containers(inputs)]
    assert {container["resources"]["limits"]["cpu"] for container in found} == {"2"}
