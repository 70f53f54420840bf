"""Calls of Consul's API by a script in the pod: with the token, which no argument shows."""

import subprocess
from pathlib import Path
from typing import IO, Any

import pytest

from consul_cluster.basics.kubectl import Kubectl
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server, server_of
from consul_cluster.cli.terminal import TIMEOUT_SECONDS, OperationError
from consul_cluster.resources.consul.agent_config import ACL_DIR
from tests.support.graph import record_of
from tests.support.scripts import write_program

TOKEN = "3f0d9a7c-token"  # noqa: S105


@pytest.fixture
def arguments(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Run the pod's scripts on this machine, with a token and a `curl` that answers its standard input.

    Returns the file that gets the arguments of all programs.
    """
    log = tmp_path / "arguments"
    (tmp_path / "management-token").write_text(TOKEN)
    write_program(tmp_path, "curl", f'echo "curl $*" >> {log}; printf \'{{"header": "%s"}}\' "$(cat)"')

    def run(kubectl: Kubectl, *command: str, stdin: IO[bytes] | None, stdout: IO[bytes] | None) -> str:
        assert (stdin, stdout, kubectl.seconds) == (None, None, TIMEOUT_SECONDS)
        with log.open("a") as stream:
            print("kubectl", *command, file=stream)
        shell = list(command[command.index("--") + 1 :])
        shell[2] = shell[2].replace(ACL_DIR, str(tmp_path))
        environment = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
        return subprocess.run(shell, env=environment, capture_output=True, text=True, check=True).stdout

    monkeypatch.setattr(Kubectl, "run", run)
    return log


def test_a_call_is_made_in_the_pod_of_the_first_server(arguments: Path) -> None:
    Server(Naming("east", "shop")).call("catalog/deregister", "PUT", {"Node": "gone"})
    logged = arguments.read_text()
    assert logged.startswith("kubectl --namespace shop exec --stdin east-0 --container=consul -- sh -ec")
    assert '--request PUT --data {"Node": "gone"} http://127.0.0.1:8500/v1/catalog/deregister' in logged


def test_only_what_was_not_prefetched_needs_another_exec(arguments: Path) -> None:
    write_program(arguments.parent, "curl", r"""case "$*" in *--request*) echo 9 ;; *) printf '1\n\n3\n' ;; esac""")
    server = Server(Naming("east", "shop")).prefetch("first", "refused", "third")
    assert [*map(server.call, ("first", "refused", "third")), server.call("first", "PUT")] == [1, 9, 3, 9]
    assert arguments.read_text().count("kubectl ") == 3


def test_the_leader_runs_the_scripts(arguments: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    peers = [{"Node": "east-0", "Leader": False}, {"Node": "east-1", "Leader": True}]

    def call(_server: Server, path: str) -> dict[str, Any]:
        return {"operator/raft/configuration": {"Servers": peers}}[path]

    monkeypatch.setattr(Server, "call", call)
    Server(Naming("east", "shop")).leader().run("true")
    assert "exec --stdin east-1 --container=consul" in arguments.read_text()


def test_a_server_that_does_not_run_is_left_out(arguments: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = RecordedCluster(Naming("east", "shop"), {"east-ca": "CA"}, record_of({"serverReplicas": 3.0}))

    def answer(server: Server, _script: str) -> str:
        if server.pod in away:
            raise OperationError(f"{server.pod} is away")
        return "CA\n"

    monkeypatch.setattr(Server, "run", answer)
    away = {"east-0"}
    assert server_of("blue", cluster).pod == "east-1"
    away |= {"east-1", "east-2"}
    message = r"No server of stack blue answers in kubectl's current context: .* status blue\. east-2 is away"
    with pytest.raises(OperationError, match=message):
        server_of("blue", cluster)


def test_the_management_token_is_sent_and_in_no_argument(arguments: Path) -> None:
    assert Server(Naming("east", "shop")).call("agent/members") == {"header": f"X-Consul-Token: {TOKEN}"}
    assert TOKEN not in arguments.read_text()


def test_without_acls_no_token_is_sent(arguments: Path) -> None:
    (arguments.parent / "management-token").unlink()
    assert Server(Naming("east", "shop")).call("agent/members") == {"header": "X-Consul-Token: "}
