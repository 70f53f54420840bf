"""How other programs are run, and how errors are presented."""

import sys
from pathlib import Path

import pytest
import typer

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError, errors_presented, run
from tests.support.scripts import write_program

SERVER = Server(Naming("consul", "consul"))


def test_the_output_of_a_command_is_returned() -> None:
    assert run(["sh", "-c", "echo one; echo ignored >&2"]) == "one\n"


def test_the_output_of_a_command_can_go_to_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_program(tmp_path, "kubectl", "echo one")
    monkeypatch.setenv("PATH", str(tmp_path))
    with (tmp_path / "out").open("wb") as stream:
        assert SERVER.kubectl("exec", stdout=stream) == ""
    assert (tmp_path / "out").read_text() == "one\n"


def test_a_failed_command_is_an_error_with_its_messages_but_without_the_script_in_the_pod(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_program(tmp_path, "kubectl", "echo out; echo reason >&2; exit 3")
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    with pytest.raises(OperationError) as error:
        SERVER.kubectl("exec", "consul-0", "--", "sh", "-ec", "a script")
    assert str(error.value) == "kubectl exec consul-0 failed: out\nreason"
    # If kubectl finds only some objects, it prints them, and then fails.
    with pytest.raises(OperationError, match=r"^kubectl get secrets failed: reason$"):
        SERVER.kubectl("get", "secrets")


@pytest.mark.parametrize(
    "reason",
    [
        "The connection to the server localhost:8080 was refused - did you specify the right host or port?",
        "Unable to connect to the server: net/http: TLS handshake timeout",
    ],
)
def test_without_a_connection_to_kubernetes_the_reason_is_shown_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reason: str
) -> None:
    attempt = 'E1223 02:19:14.663508 9776 memcache.go:265] "Unhandled Error" err="connection refused"'
    write_program(tmp_path, "kubectl", f"printf '%s\\n' '{attempt}' '{attempt}' '{reason}' >&2; exit 1")
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    with pytest.raises(OperationError) as error:
        SERVER.kubectl("get", "pods")
    first, second = str(error.value).splitlines()
    assert first == f"kubectl cannot reach Kubernetes: {reason}"
    assert "KUBECONFIG" in second


def test_a_program_that_is_not_installed_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(OperationError, match="kubectl is not on the PATH: install it"):
        SERVER.kubectl("get", "pods")


def test_a_command_that_hangs_is_an_error() -> None:
    with pytest.raises(OperationError, match="did not end within 1 s"):
        run([sys.executable, "-c", "import time; time.sleep(60)"], timeout_seconds=1)


def test_an_error_is_one_message_and_exit_code_1(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(typer.Exit) as exit_, errors_presented():
        raise OperationError("the reason: what to do")
    assert exit_.value.exit_code == 1
    assert capsys.readouterr().err == "error: the reason: what to do\n"
