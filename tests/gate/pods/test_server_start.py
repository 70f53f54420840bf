"""The servers' command, in the shell of Consul's image, with a real Consul."""

import errno
import json
import socket
import time
from contextlib import suppress
from pathlib import Path

import httpx
import pytest

from consul_cluster.resources.agents import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent, in_background
from tests.support.image import run_in_image
from tests.support.scripts import DECLARED, keyring_environment

STAND_IN = "127.0.0.2"
NEW = {"FORMED_FILE": "", "VOTER_FILE": ""}
DENIAL = {"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Action": "deny"}]}


def refuses(*address: str | int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(address) == errno.ECONNREFUSED


def test_a_server_that_applies_its_log_early_keeps_the_intentions(tmp_path: Path) -> None:
    data = tmp_path / "server"
    with dev_agent(tmp_path, data_dir=str(data), connect={"enabled": True}) as agent:

        def has_virtual_ip() -> bool:
            """Consul assigns them a moment after its first election."""
            agent.api.put("config", json=DENIAL | {"Meta": {"at": str(time.time())}}).raise_for_status()
            return bool(agent.api.get("discovery-chain/db").json()["Chain"]["AutoVirtualIPs"])

        def answer(path: str) -> httpx.Response | None:
            with suppress(httpx.TransportError):
                return agent.api.get(path)

        wait_for("virtual IP", has_virtual_ip)
        (server,) = agent.api.get("operator/raft/configuration").json()["Servers"]
        agent.process.kill()
        agent.process.wait()
        # With this file, the server applies its whole log before its API listens.
        (data / "raft" / "peers.json").write_text(json.dumps([{"id": server["ID"], "address": server["Address"]}]))
        url, port = agent.environment["CONSUL_HTTP_ADDR"], agent.api.base_url.port
        pod = {"POD_IP": "127.0.0.1", "CONSUL_HTTP_ADDR": url, "PATH": agent.environment["PATH"], **NEW}
        stand_in = {"CONSUL_STAND_IN_ADDR": f"{STAND_IN}:{port}", "CONSUL_STAND_IN_IP": STAND_IN}
        environment = pod | stand_in | keyring_environment(tmp_path)
        with in_background(shell(SCRIPTS / "start_server.sh", *agent.process.args[2:]), env=environment):
            wait_for("leader", lambda: (found := answer("catalog/nodes")) and found.is_success)
            assert agent.api.get("connect/intentions/exact?source=web&destination=db").json()["Action"] == "deny"
            wait_for("end of the stand-in", lambda: refuses(STAND_IN, port))


@pytest.mark.parametrize(
    ("keys", "formed", "waits"),
    [(["of another cluster"], False, True), (["old", *json.loads(DECLARED)], False, False), (["old"], True, False)],
    ids=["another cluster's data", "own data", "down during a rotation"],
)
def test_a_new_cluster_starts_on_old_data_only_when_its_keys_are_removed(tmp_path, keys, formed, waits):
    environment = keyring_environment(tmp_path) | {"VOTER_FILE": "/", "FORMED_FILE": "/" * formed}
    keyring = Path(environment["AGENT_KEYRING"])
    keyring.parent.mkdir(parents=True)
    keyring.write_text(json.dumps(keys))
    with (
        dev_agent(tmp_path) as agent,
        (tmp_path / "log").open("w") as log,
        # Without further variables, the program ends after it has copied the declared keys.
        in_background(shell(SCRIPTS / "start_server.sh"), env=agent.environment | environment, stdout=log),
    ):
        if waits:
            wait_for("the reason", lambda: "old data of another cluster" in (tmp_path / "log").read_text())
            assert json.loads(keyring.read_text()) == keys
            keyring.unlink()
        wait_for("the start", lambda: keyring.exists() and keyring.read_text() == DECLARED)


def test_a_server_without_its_stand_in_exits_with_the_cause(tmp_path: Path) -> None:
    # The stand-in cannot have its port, and nobody answers there.
    with socket.socket() as taken:
        taken.bind((STAND_IN, 0))
        port = taken.getsockname()[1]
        pod = {"POD_IP": "127.0.0.1", "CONSUL_HTTP_ADDR": f"http://127.0.0.1:{port}", **NEW}
        stand_in = {"CONSUL_STAND_IN_ADDR": f"{STAND_IN}:{port}", "CONSUL_STAND_IN_IP": STAND_IN}
        command = shell(SCRIPTS / "start_server.sh", "-no-such-option")
        code, said = run_in_image(tmp_path, command, pod | stand_in | keyring_environment(tmp_path))
    # An update shows only the last line. The server's agent would have complained about its option.
    last = said.splitlines()[-1]
    assert (code, "its stand-in has failed" in last, "address already in use" in last) == (1, True, True), said
    assert "no-such-option" not in said
