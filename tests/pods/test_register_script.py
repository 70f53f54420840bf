"""The sidecar's script, in the shell of Consul's image, against a real Consul."""

import signal
import subprocess
import time
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from consul_cluster.catalog.sidecar import sidecar_command
from tests.support.consul import wait_for
from tests.support.dev_agent import TOKEN, DevAgent, dev_agent, in_background

POD = {"POD_NAME": "web", "POD_NAMESPACE": "shop", "POD_UID": "1", "POD_IP": "127.0.0.1", "SERVICE": "web", "PORT": "1"}
# The instance starts healthy, although nothing listens at its port.
_, _, PROGRAM, *ARGUMENTS, DEFINITION = sidecar_command("service")
PROGRAM = PROGRAM.replace("status=critical", "status=passing", 1)
# Consul first runs a check at a random time within its interval: here, after the test.
NEVER_CHECKED = DEFINITION.replace('Interval: "2s"', 'Interval: "87600h"')


@contextmanager
def sidecar(agent: DevAgent, definition: str) -> Generator[subprocess.Popen[bytes]]:
    """Run the script, with the files that it gets from Kubernetes and from its login."""
    files = {"clients": "127.0.0.1\n", "header": f"X-Consul-Token: {TOKEN}\n", "ca.pem": ""}
    for name, text in files.items():
        (agent.folder / name).write_text(text)
    command = ["sh", "-c", PROGRAM, *ARGUMENTS, definition]
    environment = agent.environment | POD | {"CLIENT_URL": agent.environment["CONSUL_HTTP_ADDR"]}
    with (
        (agent.folder / "log").open("w") as log,
        in_background(command, env=environment, cwd=agent.folder, stdout=log) as process,
    ):
        yield process


def status(agent: DevAgent) -> str | None:
    with suppress(httpx.TransportError, ValueError):
        return agent.api.get("agent/health/service/id/web-1").json()["AggregatedStatus"]


def test_a_healthy_instance_does_not_wait_for_its_check_after_the_client_has_crashed(tmp_path: Path) -> None:
    with dev_agent(tmp_path, data_dir=str(tmp_path / "data")) as agent, sidecar(agent, NEVER_CHECKED) as script:
        wait_for("registration", lambda: ": passing" in (tmp_path / "log").read_text())
        # The registration becomes older than five rounds of a second.
        time.sleep(10)
        # The client is back between two of the sidecar's calls.
        script.send_signal(signal.SIGSTOP)
        agent.process.kill()
        agent.process.wait()
        with in_background(agent.process.args, stdout=subprocess.DEVNULL):
            assert wait_for("instance", lambda: status(agent)) == "critical"
            script.send_signal(signal.SIGCONT)
            wait_for("healthy instance", lambda: status(agent) == "passing", 20)


def test_a_failed_check_without_output_makes_the_instance_critical(tmp_path: Path) -> None:
    with (
        dev_agent(tmp_path, data_dir=str(tmp_path / "data"), discard_check_output=True) as agent,
        sidecar(agent, DEFINITION),
    ):
        wait_for("sidecar that accepts the failure", lambda: "not checked yet" in (tmp_path / "log").read_text(), 30)
        assert status(agent) == "critical"
