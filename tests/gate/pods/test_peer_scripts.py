"""The scripts for peers, in the shell of Consul's image, against real Consuls with ACLs."""

import re
import subprocess
import time
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from consul_cluster.addons.peering import SCRIPTS
from consul_cluster.addons.peering.add_on import peers_step
from consul_cluster.addons.peering.names import HEARTBEAT_SECONDS, PEER_WATCH
from consul_cluster.addons.peering.prepared_queries import queries_file
from consul_cluster.basics.identity import MARK
from consul_cluster.basics.image_references import tag_version
from consul_cluster.resources.consul.acl_tokens import STEP_REFUSED
from consul_cluster.resources.kubernetes.scripts import read_program, shell
from tests.support.add_ons import tokens_of
from tests.support.consul import wait_for
from tests.support.dev_agent import DevAgent, dev_agent
from tests.support.graph import development
from tools import toolchain

APPLY = shell(SCRIPTS / "apply_peers.sh")
WATCH = read_program(SCRIPTS / "watch_peers.sh")
PEERS = {name: {"namespace": name} for name in ("west", "north")}
DONE = (0, "")


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[DevAgent]:
    with dev_agent(tmp_path / "east", telemetry={"prometheus_retention_time": "5m"}) as running:
        yield running


def apply(agent: DevAgent, others: dict[str, Any] | None = None, **failover: list[str]) -> tuple[int, str]:
    settings = development(**others or {"peers": PEERS}, failover=failover)
    (file := agent.folder / "queries").unlink(missing_ok=True)
    if failover:
        file.write_text(queries_file(settings))
    own = {"QUERIES": str(file), "STEP_TIMEOUT": "60", "REFUSED": str(STEP_REFUSED)}
    return agent.run(APPLY, {**peers_step(settings).environment, **own})


def queries(agent: DevAgent) -> dict[str, tuple[str, list[str]]]:
    """Return the ID and the peers of each query."""
    return {
        each["Name"]: (each["ID"], [target["Peer"] for target in each["Service"]["Failover"]["Targets"] or ()])
        for each in agent.api.get("query").json()
    }


def peering_token(agent: DevAgent, name: str, meta: dict[str, str]) -> str:
    """Create a peering. Consul needs its CA for that, which comes a moment after the leader."""
    request = {"PeerName": name, "Meta": meta}
    return wait_for("token", lambda: agent.api.post("peering/token", json=request).json()["PeeringToken"])


def test_queries_follow_the_setting_and_keep_their_ids(agent: DevAgent) -> None:
    assert apply(agent, web=["west"], db=["north", "west"]) == DONE
    before = queries(agent)
    assert {name: peers for name, (_, peers) in before.items()} == {"web": ["west"], "db": ["north", "west"]}
    assert apply(agent, web=["north"], db=[]) == DONE
    assert queries(agent) == {"web": (before["web"][0], ["north"])}
    assert (apply(agent), queries(agent)) == (DONE, {})


def test_queries_of_others_stay(agent: DevAgent) -> None:
    for name in ("Web", 'a "b"'):
        agent.api.post("query", json={"Name": name, "Service": {"Service": "web"}}).raise_for_status()
    foreign = queries(agent)
    code, said = apply(agent, db=["west"], web=["west"])
    assert (code, queries(agent)) == (STEP_REFUSED, foreign)
    assert "did not write them: web\n" in said
    assert (apply(agent, db=["west"]), apply(agent), queries(agent)) == (DONE, DONE, foreign)


def test_only_the_stacks_peerings_end_with_their_entries(agent: DevAgent) -> None:
    for name, meta in {"west": MARK, "we": MARK, "by-hand": {"managed-by": "terraform"}}.items():
        peering_token(agent, name, meta)
    assert apply(agent) == DONE
    wait_for("end", lambda: [each["Name"] for each in agent.api.get("peerings").json()] == ["by-hand", "west"])


def test_a_cluster_without_peering_needs_nothing(tmp_path: Path) -> None:
    config = {"peering": {"enabled": False}}
    with dev_agent(tmp_path, **config) as agent:
        assert apply(agent, {"server_config": config}) == DONE


@contextmanager
def watching(agent: DevAgent, seconds: int, heartbeat_seconds: int = 0) -> Generator[Path]:
    """Run the watch with its own token, and with a clock that is 20 times as fast. Yield its log."""
    watched = {"peer_silence_seconds": seconds, "monitoring": "operator", "monitoring_namespace": "m"}
    settings = development(image=toolchain.CONSUL_IMAGE, peers=PEERS, **watched)
    rules = tokens_of(settings)[PEER_WATCH].rules
    agent.api.put("acl/policy", json={"Name": "watch", "Rules": rules}).raise_for_status()
    token = agent.api.put("acl/token", json={"Policies": [{"Name": "watch"}]}).json()["SecretID"]
    (file := agent.folder / "token").write_text(token)
    fast = """
        sleep() { command sleep 0.25; }
        date() { if [ "$1" = +%s ]; then echo $(($(command date +%s) * 20)); else command date "$@"; fi; }
    """
    own = {
        "PEERS": "east west",
        "TIMEOUT": str(seconds),
        "WORK": str(agent.folder),
        "CONSUL_HTTP_TOKEN_FILE": str(file),
        "HEARTBEAT_SECONDS": str(heartbeat_seconds),
    }
    with (
        (log := agent.folder / "log").open("w") as output,
        subprocess.Popen(["sh", "-c", fast + WATCH], env=agent.environment | own, stdout=output) as process,
    ):
        try:
            yield log
        finally:
            process.terminate()
    assert token not in log.read_text()


def connect(east: DevAgent, west: DevAgent) -> None:
    """Let west export `web` to east."""
    services = [{"Name": "web", "Consumers": [{"Peer": "east"}]}]
    west.api.put("config", json={"Kind": "exported-services", "Name": "default", "Services": services})
    establish = {"PeerName": "west", "PeeringToken": peering_token(west, "east", {})}
    wait_for("handshake", lambda: east.api.post("peering/establish", json=establish).is_success)


def test_the_metric_of_the_alert_grows_only_while_the_peer_is_connected(agent: DevAgent, tmp_path: Path) -> None:
    def counters() -> dict[str, str]:
        metrics = agent.api.get("agent/metrics", params={"format": "prometheus"}).text
        return dict(re.findall(r'^consul_health_service_query{service="peer_(\w+)_is_connected"} (\d+)', metrics, re.M))

    with dev_agent(tmp_path / "west") as west, watching(agent, 0) as log:
        connect(agent, west)
        wait_for("lookups", lambda: int(counters().get("west", 0)) > 1)
        west.process.kill()
        wait_for("silence", lambda: log.read_text().endswith("The peer west is silent\n"))
        before = counters()
        time.sleep(1)
        assert (counters(), [*before]) == (before, ["west"])
    assert "The peer east is unknown\n" in log.read_text()


def test_a_peer_that_has_connected_twice_is_not_silent(agent: DevAgent, tmp_path: Path) -> None:
    """The end of its first connection makes the peering FAILING, although the second one works."""
    with dev_agent(tmp_path / "old") as old, dev_agent(tmp_path / "new") as new:
        connect(old, agent)
        wait_for("connection", lambda: agent.api.get("peering/east").json()["State"] == "ACTIVE")
        connect(new, agent)
        wait_for("heartbeat", lambda: new.api.get("peering/west").json()["StreamStatus"]["LastHeartbeat"])
        old.process.kill()
        wait_for("wrong state", lambda: agent.api.get("peering/east").json()["State"] == "FAILING")
        with watching(agent, 10, HEARTBEAT_SECONDS) as log:
            wait_for("look", lambda: "The peer east" in log.read_text())
        assert "The peer east is connected\n" in log.read_text()


@pytest.mark.skipif(tag_version(toolchain.CONSUL_IMAGE) >= (2, 1), reason="CONSUL_BINARY refuses peerSilenceSeconds")
def test_the_instances_of_a_silent_peer_are_withdrawn(agent: DevAgent, tmp_path: Path) -> None:
    def register(where: DevAgent, node: int, status: str) -> None:
        check = {"CheckID": 'a "b"', "Name": "\\ ü\n", "Status": status, "ServiceID": "web", "Output": '"Status": "x"'}
        instance = {"Node": f"n{node}", "Address": "10.0.0.1", "Service": {"Service": "web"}, "Check": check}
        where.api.put("catalog/register", json=instance).raise_for_status()

    def statuses(peer: str = "west") -> Counter[str]:
        found = agent.api.get("health/service/web", params={"peer": peer}).json()
        return Counter(check["Status"] for each in found for check in each["Checks"])

    # More than one transaction holds.
    true = Counter(passing=130, warning=1, critical=1)
    register(agent, 0, "passing")
    with dev_agent(tmp_path / "west") as west:
        for node, status in enumerate(true.elements()):
            register(west, node, status)
        connect(agent, west)
        wait_for("import", lambda: statuses() == true)

        # As if the watch had written just after the import.
        stale = agent.api.get("health/service/web", params={"peer": "west", "filter": "Node.Node == n130"}).json()
        check = stale[0]["Checks"][0] | {
            "Status": "critical",
            "Output": "The peer is silent. Its last status was warning",
        }
        check = {key: value for key, value in check.items() if value and key != "Definition"}
        agent.api.put("txn", json=[{"Check": {"Verb": "set", "Check": check}}]).raise_for_status()
        assert statuses() != true

        with watching(agent, 10):
            wait_for("correction", lambda: statuses() == true)
            west.process.kill()
            wait_for("withdrawal", lambda: statuses() == Counter(critical=true.total()))
        assert statuses("") == Counter(passing=1)
