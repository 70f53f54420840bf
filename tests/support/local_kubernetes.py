"""A local Kubernetes for end-to-end tests, and what must work on every kind of it."""

import fcntl
import os
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.stack import Stack
from tests.support.writes import writes
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain import cache
from tools.toolchain.parts import CONSUL_IMAGE_PARTS


@contextmanager
def local_kubernetes(name: str, folder: Path, **options: Any) -> Generator[LocalKubernetes]:
    """Create a cluster with the images that stacks need, and take it down at the end. `options` are those of `up`."""
    cluster = LocalKubernetes(name=name, state=folder)
    try:
        # A cluster looks for free ports before it uses them.
        with _one_at_a_time():
            cluster.up(archives=[*map(toolchain.consul_image, CONSUL_IMAGE_PARTS), toolchain.python_image()], **options)
        yield cluster
    finally:
        cluster.down()


@contextmanager
def _one_at_a_time() -> Generator[None]:
    """Let only one process run the block at a time, in any checkout."""
    folder = os.open(cache.root(), os.O_RDONLY)
    fcntl.flock(folder, fcntl.LOCK_EX)
    try:
        yield
    finally:
        os.close(folder)


def created_stack(cluster: LocalKubernetes, folder: Path, settings: Mapping[str, Any]) -> Stack:
    """Return a new stack with these settings, after its first update."""
    stack = Stack(folder, kubeconfig=cluster.kubeconfig)
    stack.configure(settings)
    stack.up()
    return stack


def check_rolling_update(stack: Stack, consul: Consul, **changes: Any) -> None:
    """Change settings with an update that restarts every agent, and check that the data stays."""
    consul.consul("kv", "put", "before/update", "kept")
    before = consul.uids()
    stack.configure(stack.settings | changes)
    stack.up()
    assert not {*before.values()} & {*consul.uids().values()}
    assert consul.consul("kv", "get", "before/update") == "kept\n"
    assert "No problems" in consul_cluster(stack, "status", stack.name)


def check_way_back(stack: Stack, consul: Consul) -> str:
    """Take back a change with which no server starts, under load. Return what the second update prints."""
    before = consul.uids()
    too_little = {"requests": {"cpu": "50m", "memory": "16Mi"}, "limits": {"memory": "16Mi"}}
    with writes(stack, consul), consul.watched("server", 3) as missing:
        # Without allowDegraded, the pre-flight check would refuse the limit.
        with (
            stack.configured(stack.settings | {"serverResources": too_little, "allowDegraded": True}),
            stack.updating(),
        ):
            wait_for("crashes of the first server", lambda: consul.restarts("server").get("consul-2", 0) > 1, 180)
        printed = stack.up()
    assert max(missing) == 1, "more than one server was gone at a time"
    assert {agent for agent, uid in consul.uids().items() if uid != before[agent]} == {"consul-2"}
    return printed
