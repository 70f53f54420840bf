"""The order of commands of `make up` and `make down`, mostly on kind, with a script in place of each program."""

import os
import socket
import subprocess
from itertools import product
from pathlib import Path

import pytest

PROJECT = Path(__file__).parents[3]

PROGRAM = """#!/bin/sh
call="${0##*/} $*"
echo "$call [${KUBECONFIG#$PWD/}]" >> calls
case $call in
"$FAILS"*) exit 1 ;;
"kind get clusters") echo consul-cluster-other; [ ! -e created ] || echo consul-cluster ;;
"kind create"*) touch created ;;
"pulumi stack select"*) mkdir -p .state/.pulumi ;;
"pulumi stack output"*) echo namespace=consul ;;
esac
"""


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    for name in ("Makefile", "examples"):
        (tmp_path / name).symlink_to(PROJECT / name)
    programs = tmp_path / ".venv" / "bin"
    programs.mkdir(parents=True)
    for name in ("kind", "kubectl", "pulumi", "python3", "toolchain", "devcluster", "python"):
        (programs / name).write_text(PROGRAM)
        (programs / name).chmod(0o755)
    return tmp_path


def make(checkout: Path, target: str, cluster: str = "kind", fails: str = "nothing", **variables: str) -> str:
    """Return the calls, each with its kubeconfig, followed by make's errors."""
    (checkout / "calls").write_text("")
    env = {"PATH": f"{checkout}/.venv/bin:/usr/bin:/bin", "KUBECONFIG": "users", "FAILS": fails, **variables}
    command = ["make", target, f"CLUSTER={cluster}", "INSTALLED=", "INSTALLED_FOR_TOOLS="]
    result = subprocess.run(command, cwd=checkout, env=env, capture_output=True, text=True, check=False, timeout=60)
    return (checkout / "calls").read_text() + result.stderr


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


@pytest.mark.parametrize("fails", ["kind get", "kind create", "pulumi up"])
def test_a_failure_stops_up_and_down_still_deletes_the_cluster(checkout: Path, fails: str) -> None:
    *_, last_call, error = make(checkout, "up", fails=fails).splitlines()
    assert last_call.startswith(fails)
    assert "Error 1" in error
    assert "kind delete" in make(checkout, "down")


@pytest.mark.parametrize("target", ["up", "down", "env", "doctor", "preview"])
@pytest.mark.parametrize("cluster", ["minikube", "lint", ""])
def test_an_unknown_cluster_is_refused_before_anything_runs(checkout: Path, target: str, cluster: str) -> None:
    assert make(checkout, target, cluster).startswith(f'CLUSTER = "{cluster}" cannot be used; allowed: devcluster')


def test_the_stack_dev_stays_on_its_kubernetes(checkout: Path) -> None:
    (checkout / "Pulumi.dev.yaml").touch()
    assert "pulumi up" in make(checkout, "up", "devcluster", DEVCLUSTER_NAME="mine", DEVCLUSTER_HTTPS_PORT="1")
    for target, cluster in product(("up", "down"), ("devcluster", "current")):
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
