"""The sidecar's script, in the shell of Consul's image, against a real Consul."""

import re
import signal
import subprocess
import time
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from consul_cluster.addons.catalog.sidecar import sidecar_command
from tests.support.consul import wait_for
from tests.support.dev_agent import TOKEN, DevAgent, dev_agent, in_background

POD = {"POD_NAME": "web", "POD_NAMESPACE": "shop", "POD_UID": "1", "POD_IP": "127.0.0.1", "SERVICE": "web", "PORT": "1"}
# The instance starts healthy, although nothing listens at its port.
_, _, PROGRAM, *ARGUMENTS = sidecar_command()
PROGRAM = PROGRAM.replace("status=critical", "status=passing", 1)
# Consul first runs a check at a random time within its interval: here, after the test.
NEVER_CHECKED = [each.replace('Interval: "2s"', 'Interval: "87600h"') for each in ARGUMENTS]
TWO_CLIENTS = "127.0.0.1\n127.0.0.2\n"


@contextmanager
def sidecar(
    agent: DevAgent, arguments: list[str], clients: str = "127.0.0.1\n", program: str = PROGRAM
) -> Generator[subprocess.Popen[bytes]]:
    """Run the script, with the files that it gets from Kubernetes and from its login."""
    files = {"clients": clients, "header": f"X-Consul-Token: {TOKEN}\n", "ca.pem": ""}
    for name, text in files.items():
        (agent.folder / name).write_text(text)
    command = ["sh", "-c", program, *arguments]
    # Only the file `clients` leads to the agent.
    url = agent.environment["CONSUL_HTTP_ADDR"].replace("127.0.0.1", "client.invalid")
    environment = agent.environment | POD | {"CLIENT_URL": url}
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
        # The client is back before the sidecar has noticed its crash.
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
        sidecar(agent, ARGUMENTS),
    ):
        wait_for("sidecar that accepts the failure", lambda: "not checked yet" in (tmp_path / "log").read_text(), 30)
        assert status(agent) == "critical"


def test_an_instance_returns_to_its_first_client_after_a_round_and_with_new_checks(tmp_path: Path) -> None:
    program = PROGRAM.replace("round_seconds=30", "round_seconds=10")
    log = tmp_path / "log"
    with dev_agent(tmp_path) as agent, sidecar(agent, NEVER_CHECKED, "127.0.0.2\n127.0.0.1\n", program):
        wait_for("registration at the second client", lambda: status(agent) == "passing")
        started = time.monotonic()
        command = [*agent.process.args, "-node=first", "-bind=127.0.0.2", "-client=127.0.0.2"]
        with (
            in_background(command, stdout=subprocess.DEVNULL),
            httpx.Client(base_url=agent.api.base_url.copy_with(host="127.0.0.2"), headers=agent.api.headers) as first,
        ):
            # What a client that was cut off has: the instance, whose check has failed.
            old = {"ID": "web-1", "Name": "web", "Check": {"CheckID": "web-1", "TTL": "1h"}}

            def has_old_registration() -> bool:
                with suppress(httpx.TransportError):
                    return first.put("agent/service/register", json=old).is_success
                return False

            wait_for("old registration", has_old_registration)
            # The sidecar would take a check without an output for one that has not run, and renew it anyway.
            first.put("agent/check/fail/web-1", params={"note": "cut off"}).raise_for_status()
            said = wait_for("return", lambda: re.search("at first: (.*)", log.read_text()))
            assert said[1] == "passing"
            # The sidecar's clock has whole seconds.
            assert time.monotonic() - started > 9


def last_start_of_curl(agent: DevAgent) -> int:
    return (agent.folder / "error").stat().st_mtime_ns


def test_an_idle_sidecar_makes_few_calls_and_reacts_at_once(tmp_path: Path) -> None:
    with dev_agent(tmp_path) as agent, sidecar(agent, NEVER_CHECKED, TWO_CLIENTS) as script:
        wait_for("registration", lambda: status(agent) == "passing")
        # Rounds of 1 and 4 s, and then one of 15 s.
        time.sleep(10)
        before = last_start_of_curl(agent)
        time.sleep(5)
        assert last_start_of_curl(agent) == before
        agent.api.put("agent/service/deregister/web-1").raise_for_status()
        wait_for("new registration", lambda: status(agent) == "passing", 5)
        time.sleep(10)
        script.send_signal(signal.SIGUSR1)
        wait_for("deregistration", lambda: "is deregistered" in (tmp_path / "log").read_text(), 5)


def test_one_curl_keeps_a_settled_instance_until_it_becomes_unhealthy(tmp_path: Path) -> None:
    # The sidecar has settled in its second round, which lasts 4 s.
    program = PROGRAM.replace("settled_after=6", "settled_after=0")
    arguments = [each.replace('TTL: "1m"', 'TTL: "8s"') for each in NEVER_CHECKED]
    with dev_agent(tmp_path) as agent, sidecar(agent, arguments, TWO_CLIENTS, program):
        wait_for("further rounds", lambda: (tmp_path / "further").exists() and (tmp_path / "further").read_text())
        time.sleep(1)
        before = last_start_of_curl(agent)
        time.sleep(10)
        assert (last_start_of_curl(agent), status(agent)) == (before, "passing")
        agent.api.put("agent/service/maintenance/web-1", params={"enable": "true"}).raise_for_status()
        wait_for("message", lambda: "in maintenance" in (tmp_path / "log").read_text(), 8)


def test_maintenance_outlasts_the_sidecar_until_somebody_ends_it(tmp_path: Path) -> None:
    def maintain(**parameters: str) -> None:
        agent.api.put("agent/service/maintenance/web-1", params=parameters).raise_for_status()

    with dev_agent(tmp_path) as agent:
        with sidecar(agent, NEVER_CHECKED):
            wait_for("registration", lambda: status(agent) == "passing")
            maintain(enable="true", reason="a\nrepair")
            wait_for("catalog", lambda: "repair" in agent.api.get("health/checks/web").text)
        with sidecar(agent, NEVER_CHECKED):
            wait_for("message", lambda: "in maintenance: a repair" in (tmp_path / "log").read_text())
            assert status(agent) == "maintenance"
            maintain(enable="false")
            assert status(agent) == "passing"
