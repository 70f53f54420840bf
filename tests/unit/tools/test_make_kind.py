"""The order of commands of `make up` and `make down` on kind, with a script in place of each program."""

import subprocess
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
    for name in ("kind", "kubectl", "pulumi", "python3", "toolchain"):
        (programs / name).write_text(PROGRAM)
        (programs / name).chmod(0o755)
    return tmp_path


def make(checkout: Path, target: str, cluster: str = "kind", fails: str = "nothing") -> str:
    """Return the calls, each with its kubeconfig, followed by make's errors."""
    (checkout / "calls").write_text("")
    env = {"PATH": f"{checkout}/.venv/bin:/usr/bin:/bin", "KUBECONFIG": "users", "FAILS": fails}
    command = ["make", target, f"CLUSTER={cluster}", "INSTALLED="]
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
