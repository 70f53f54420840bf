"""The servers' liveness probe finds the deadlock of a real Consul after a restore (resources/agents/README.md)."""

import os
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event
from uuid import uuid4

import httpx
import pytest

from consul_cluster.basics.image_references import tag_version
from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.consul import wait_for
from tests.support.dev_agent import DevAgent, dev_agent
from tools import toolchain

ALIVE = shell(SCRIPTS / "alive.sh", "/no/log", "/no/file", str(os.getpid()))
CALLERS = 8


@contextmanager
def new_queries(agent: DevAgent) -> Generator[None]:
    """Begin blocking health queries during the block, each for another service."""
    stop = Event()

    def ask() -> None:
        while not stop.is_set():
            with suppress(httpx.TransportError):
                agent.api.get(f"health/service/{uuid4()}?index=1&wait=1ms", timeout=1)

    with ThreadPoolExecutor(CALLERS) as pool:
        for _ in range(CALLERS):
            pool.submit(ask)
        try:
            yield
        finally:
            stop.set()


@pytest.mark.skipif(tag_version(toolchain.CONSUL_IMAGE) >= (2, 1, 1), reason="CONSUL_BINARY has no such deadlock")
def test_a_deadlocked_server_is_not_alive_although_it_names_the_leader(tmp_path: Path) -> None:
    with dev_agent(tmp_path, data_dir=str(tmp_path / "server")) as agent:
        snapshot = agent.api.get("snapshot").content
        assert agent.run(ALIVE, {}) == (0, "")

        def hangs_after_restores() -> bool:
            try:
                for _ in range(20):
                    agent.api.put("snapshot", content=snapshot)
            except httpx.ReadTimeout:
                return agent.run(ALIVE, {}) == (1, "The agent does not answer\n")
            return False

        with new_queries(agent):
            wait_for("deadlock", hangs_after_restores, 240)
        wait_for("failed probe", lambda: agent.run(ALIVE, {})[0] == 1, 20)
        assert agent.api.get("status/leader").json()
