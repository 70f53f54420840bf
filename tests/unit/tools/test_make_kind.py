"""The order of commands of `make up` and `make down`, mostly on kind, with a script in place of each program."""

import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

PROJECT = Path(__file__).parents[3]

PROGRAM = """#!/bin/sh
call="${0##*/} $*"
case $call in
"python3 -c"*) exit ;;
python*" tools.make "*) exec "$PYTHON" -S "$@" ;;  # -S leaves only the standard library
esac
echo "$call [${KUBECONFIG#$PWD/}]" >> calls
case $call in
"$FAILS"*) exit 1 ;;
"${WAITS:-nothing}"*)
    trap 'sleep 0.5; echo cancelled >&2; exit 255' INT
    echo waiting
    for _ in $(seq 300); do sleep 0.1; done ;;
"kind get clusters") echo consul-cluster-other; [ ! -e created ] || echo consul-cluster ;;
"kind create"*) touch created ;;
"pulumi stack select"*) mkdir -p .state/.pulumi ;;
"pulumi stack output"*) echo '{"namespace": "consul", "secretName": "consul", "caCertificate": "own"}' ;;
"pulumi stack export"*) echo '{"deployment": {"resources": [{"inputs": {"environment": "'"$RECORDED"'"}}]}}' ;;
"kubectl --namespace consul get secret"*) printf %s "$TRUSTED" | base64 ;;
esac
"""


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    for name in ("Makefile", "examples", "tools"):
        (tmp_path / name).symlink_to(PROJECT / name)
    programs = tmp_path / ".venv" / "bin"
    programs.mkdir(parents=True)
    for name in ("kind", "kubectl", "pulumi", "python3", "toolchain", "devcluster", "python"):
        (programs / name).write_text(PROGRAM)
        (programs / name).chmod(0o755)
    return tmp_path


def start(checkout: Path, target: str, cluster: str, fails: str, **variables: str) -> subprocess.Popen[str]:
    """Start make in its own process group, as an interactive shell does."""
    (checkout / "calls").write_text("")
    env = {"PATH": f"{checkout}/.venv/bin:/usr/bin:/bin", "KUBECONFIG": "users", "FAILS": fails, **variables}
    return subprocess.Popen(
        ["make", target, f"CLUSTER={cluster}", "INSTALLED=", "INSTALLED_FOR_TOOLS="],
        cwd=checkout,
        env=env | {"PYTHON": sys.executable},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        process_group=0,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    )


def make(checkout: Path, target: str, cluster: str = "kind", fails: str = "nothing", **variables: str) -> str:
    """Return the calls, each with its kubeconfig, followed by make's errors."""
    _, errors = start(checkout, target, cluster, fails, **variables).communicate(timeout=60)
    return (checkout / "calls").read_text() + errors


def test_up_creates_the_cluster_once_and_down_deletes_it(checkout: Path) -> None:
    first = make(checkout, "up")
    assert first.index("kind create") < first.index("pulumi up --stack kind --yes [.state/kind.kubeconfig]")
    assert first.endswith("consul members [.state/kind.kubeconfig]\n")
    settings = checkout / "Pulumi.kind.yaml"
    assert "storageClass" in settings.read_text()

    settings.write_text("changed")
    second = make(checkout, "up")
    assert "kind create" not in second
    assert second.index("kind export kubeconfig") < second.index("pulumi up")
    assert settings.read_text() == "changed"

    down = make(checkout, "down")
    assert down.index("pulumi destroy --stack kind") < down.index("kind delete cluster --name consul-cluster ")


@pytest.mark.parametrize("fails", ["kind get", "pulumi up"])
def test_a_failure_stops_up_and_down_still_deletes_the_cluster(checkout: Path, fails: str) -> None:
    *_, last_call, error = make(checkout, "up", fails=fails).splitlines()
    assert last_call.startswith(fails)
    assert "Error 1" in error
    assert "kind delete" in make(checkout, "down")


@pytest.mark.parametrize(
    ("target", "cluster"), [("up", "lint"), ("down", ""), ("env", "minikube"), ("doctor", "lint"), ("preview", "")]
)
def test_an_unknown_cluster_is_refused_before_anything_runs(checkout: Path, target: str, cluster: str) -> None:
    assert make(checkout, target, cluster).startswith(f'CLUSTER = "{cluster}" cannot be used; allowed: devcluster')


@pytest.mark.parametrize(("target", "command"), [("up", "pulumi up --stack"), ("down", "pulumi destroy")])
def test_production_is_refused_by_its_settings_or_by_its_state(checkout: Path, target: str, command: str) -> None:
    refusal, settings = "The stack live has the environment production", checkout / "Pulumi.live.yaml"
    settings.write_text((PROJECT / "Pulumi.prod.yaml").read_text())
    assert make(checkout, target, "current", STACK="live").startswith(refusal)
    settings.write_text("config:\n  # environment: production\n  environment: development\n")
    calls, _, error = make(checkout, target, "current", STACK="live", RECORDED="production").partition(refusal)
    assert error
    assert command not in calls
    assert command in make(checkout, target, "current", STACK="live", RECORDED="development")


def test_down_refuses_a_context_whose_cluster_has_another_ca(checkout: Path) -> None:
    said = make(checkout, "down", "current", TRUSTED="other")
    assert ("has another CA than the stack dev" in said, "pulumi destroy" in said) == (True, False)
    assert "pulumi destroy" in make(checkout, "down", "current", TRUSTED="own")


def test_the_stack_dev_stays_on_its_kubernetes(checkout: Path) -> None:
    (checkout / "Pulumi.dev.yaml").touch()
    assert "pulumi up" in make(checkout, "up", "devcluster", DEVCLUSTER_NAME="mine", DEVCLUSTER_HTTPS_PORT="1")
    for target, cluster in (("up", "current"), ("down", "devcluster")):
        said = make(checkout, target, cluster)
        assert said.startswith("The stack dev of this checkout runs with CLUSTER=devcluster DEVCLUSTER_NAME=mine, not")
    assert "pulumi destroy" in make(checkout, "down", "current", PULUMI_BACKEND_URL="s3://other")
    assert "pulumi destroy" in make(checkout, "down", "devcluster", DEVCLUSTER_NAME="mine")
    assert "pulumi up" in make(checkout, "up", "devcluster", DEVCLUSTER_HTTPS_PORT="1")


@pytest.mark.parametrize("target", ["up", "down"])
def test_only_the_lock_of_a_process_that_has_ended_is_removed(checkout: Path, target: str) -> None:
    locks = checkout / ".state/.pulumi/locks/organization/consul-cluster/kind"
    locks.mkdir(parents=True)
    with subprocess.Popen(["true"]) as ended:
        pass
    here = socket.gethostname()
    owners = {"ended": (ended.pid, here), "running": (os.getpid(), here), "elsewhere": (ended.pid, "other")}
    for name, (pid, host) in owners.items():
        (locks / f"{name}.json").write_text(f'{{"pid":{pid},"username":"me","hostname":"{host}"}}')
    make(checkout, target)
    assert {lock.stem for lock in locks.iterdir()} == {"running", "elsewhere"}


def test_ctrl_c_waits_for_pulumi_and_ends_with_a_message(checkout: Path) -> None:
    (checkout / ".state/.pulumi").mkdir(parents=True)
    with start(checkout, "up", "kind", "nothing", WAITS="pulumi up") as process:
        assert process.stdout
        assert "waiting\n" in process.stdout
        os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate(timeout=60)
    assert process.returncode != 0
    assert errors.startswith("cancelled\n\nInterrupted. Run the same make command again")
    assert "Traceback" not in errors
    assert (checkout / "calls").read_text().splitlines()[-1].startswith("pulumi up")


def test_preview_passes_its_variables_on(checkout: Path) -> None:
    assert make(checkout, "preview", "devcluster").endswith("consul_cluster.cli preview dev [users]\n")
    calls = make(checkout, "preview", "current", STACK="prod", COMMENT="new.md", APPROVED="old.md")
    assert calls.endswith("consul_cluster.cli preview prod --refresh --comment new.md --approved old.md [users]\n")
