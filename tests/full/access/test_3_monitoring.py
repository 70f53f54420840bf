"""Prometheus can read the metrics, with the objects for the operator and with the documented configuration."""

import base64
import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import yaml
from cryptography import x509

from consul_cluster.addons.monitoring.prometheus_objects import dashboard_model
from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from tests.support.add_ons import alerts_of
from tests.support.consul import Consul
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain

AGENTS = {f"{role}-{ordinal}" for role in ("consul", "consul-client") for ordinal in range(3)}

# A sample of Prometheus' text format: a name, labels or none, a value.
SAMPLE = re.compile(r"^([a-zA-Z_:][\w:]*)(?:{.*})? \S+$", re.MULTILINE)


class Target(NamedTuple):
    """An agent that a ServiceMonitor selects, and the endpoint that describes how to scrape it."""

    pod: str
    address: str
    endpoint: dict[str, Any]

    @property
    def files(self) -> str:
        """Return the folder of the CA certificate and the token in the scraper's pod."""
        return f"/files/{self.endpoint['tlsConfig']['serverName']}"

    def command(self, *options: str, name: str = "") -> list[str]:
        """Return a curl command that scrapes the agent and prints the HTTP status on the last line.

        `name` is the name to expect in the agent's certificate; by default that of the ServiceMonitor.
        """
        name = name or self.endpoint["tlsConfig"]["serverName"]
        query = "&".join(f"{key}={value}" for key, values in self.endpoint["params"].items() for value in values)
        url = f"{self.endpoint['scheme']}://{name}:8501{self.endpoint['path']}?{query}"
        status = ("--write-out", "\n%{http_code}")
        return [
            "curl",
            "--silent",
            "--show-error",
            "--connect-to",
            f"{name}:8501:{self.address}:8501",
            *status,
            *options,
            url,
        ]


class Scraper(NamedTuple):
    """A pod in the namespace of Prometheus, and the targets that Prometheus would find."""

    consul: Consul
    targets: list[Target]

    def ask(self, target: Target, *options: str, name: str = "") -> tuple[str, str]:
        """Return the HTTP status and the body of an agent's answer."""
        command = target.command(*options, name=name)
        answer, _, status = self.consul.run("scraper", *command, check=False).rpartition("\n")
        return status, answer

    def scrape(self, target: Target, name: str = "") -> tuple[str, str]:
        """Return the HTTP status and the body that Prometheus would get."""
        return self.ask(target, "--cacert", f"{target.files}/ca", "--header", f"@{target.files}/header", name=name)


@pytest.fixture(scope="module")
def scraper(stack: Stack) -> Iterator[Scraper]:
    monitored = Consul(stack.kubeconfig, E2E_NAMESPACE)
    outside = restricted_namespace(stack.kubeconfig, stack.settings["monitoringNamespace"])
    targets = [target for monitor in monitored.objects("servicemonitor") for target in found(monitored, monitor)]
    endpoints = {target.files: target.endpoint for target in targets}
    secrets = [
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": f"endpoint-{number}"},
            "stringData": {
                "ca": secret(monitored, endpoint["tlsConfig"]["ca"]["secret"]),
                "header": f"Authorization: Bearer {secret(monitored, endpoint['authorization']['credentials'])}",
            },
        }
        for number, endpoint in enumerate(endpoints.values())
    ]
    volumes = {files: {"secret": {"secretName": f"endpoint-{number}"}} for number, files in enumerate(endpoints)}
    with running(outside, *secrets, pod("scraper", IDLE, volumes=volumes)):
        yield Scraper(outside, targets)


def found(consul: Consul, monitor: dict[str, Any]) -> Iterator[Target]:
    """Yield the targets of a ServiceMonitor: the endpoints of the Services that it selects and does not drop."""
    (endpoint,) = monitor["spec"]["endpoints"]
    (keep,) = endpoint["relabelings"]
    labels = monitor["spec"]["selector"]["matchLabels"]
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    for service in consul.objects("service", "--selector", selector):
        name = service["metadata"]["name"]
        if re.fullmatch(keep["regex"], name):
            for part in consul.objects("endpointslice", "--selector", f"kubernetes.io/service-name={name}"):
                for agent in part["endpoints"]:
                    yield Target(agent["targetRef"]["name"], agent["addresses"][0], endpoint)


def secret(consul: Consul, reference: dict[str, str]) -> str:
    (found,) = [item for item in consul.objects("secret") if item["metadata"]["name"] == reference["name"]]
    return base64.b64decode(found["data"][reference["key"]]).decode()


def test_prometheus_finds_each_agent_once(scraper: Scraper) -> None:
    assert sorted(target.pod for target in scraper.targets) == sorted(AGENTS)


def test_every_agent_answers_with_the_ca_and_the_token(scraper: Scraper) -> None:
    for target in scraper.targets:
        status, answer = scraper.scrape(target)
        assert status == "200", f"{target.pod}: {answer}"
        assert "consul_server_isLeader" in SAMPLE.findall(answer)


def test_no_agent_answers_without_the_token(scraper: Scraper) -> None:
    for target in scraper.targets:
        status, answer = scraper.ask(target, "--cacert", f"{target.files}/ca")
        assert status == "403", f"{target.pod}: {answer}"
        assert not SAMPLE.findall(answer)


def test_every_metric_of_an_alert_or_a_panel_exists(stack: Stack, scraper: Scraper, consul: Consul) -> None:
    def alerts(settings):
        return alerts_of(Settings.model_validate_json(json.dumps(settings)), ca.not_valid_after_utc.isoformat(), naming)

    there = {name for target in scraper.targets for name in SAMPLE.findall(scraper.scrape(target)[1])}
    naming = Naming("consul", E2E_NAMESPACE)
    (rules,) = consul.objects("prometheusrule")
    ca = x509.load_pem_x509_certificate(stack.outputs()["caCertificate"].encode())
    assert rules["spec"]["groups"] == [alerts(stack.settings)]
    # Without the alerts of add-ons: their metrics come from other pods, or exist only while there is a problem.
    queries = [rule["expr"] for rule in alerts(E2E_DEVELOPMENT)["rules"]]
    queries += [target["expr"] for panel in dashboard_model(naming)["panels"] for target in panel["targets"]]
    used = {name for query in queries for name in re.findall(r"\b(?:consul|process)_\w+", query)}
    assert len(used) > 15
    assert used <= there


def test_the_documented_configuration_finds_each_agent_once(stack: Stack, scraper: Scraper, tmp_path: Path) -> None:
    config = documented()
    job = job_of_agents(config)
    for discovery in job["kubernetes_sd_configs"]:
        discovery["kubeconfig_file"] = str(stack.kubeconfig)
    for file in (job["tls_config"]["ca_file"], job["authorization"]["credentials_file"]):
        (tmp_path / file).touch()
    (tmp_path / "prometheus.yaml").write_text(yaml.safe_dump(config | {"rule_files": []}))
    answer = promtool("check", "service-discovery", "--timeout=10s", str(tmp_path / "prometheus.yaml"), "consul")
    kept = [target["labels"] for target in json.loads(answer) if target["labels"]]
    assert sorted(labels["pod"] for labels in kept) == sorted(AGENTS)
    assert {labels["namespace"] for labels in kept} == {E2E_NAMESPACE}
    assert {labels["__address__"] for labels in kept} == {f"{target.address}:8501" for target in scraper.targets}


def test_every_agent_answers_with_the_documented_configuration(scraper: Scraper) -> None:
    job = job_of_agents(documented())
    for target in scraper.targets:
        asked = {"scheme": job["scheme"], "path": job["metrics_path"], "params": job["params"]}
        assert asked == {key: target.endpoint[key] for key in asked}
        status, answer = scraper.scrape(target, name=job["tls_config"]["server_name"])
        assert status == "200", f"{target.pod}: {answer}"


def documented() -> dict[str, Any]:
    """Return the configuration in docs/how-to/addons/monitoring.md, for the namespace of the tests."""
    (text,) = re.findall("```yaml\n(.*?)```", (PROJECT_DIR / "docs/how-to/addons/monitoring.md").read_text(), re.DOTALL)
    return yaml.safe_load(text.replace("names: [consul]", f"names: [{E2E_NAMESPACE}]"))


def job_of_agents(config: dict[str, Any]) -> dict[str, Any]:
    (job,) = [job for job in config["scrape_configs"] if job["job_name"] == "consul"]
    return job


def promtool(*arguments: str) -> str:
    result = subprocess.run(
        [toolchain.binary("promtool"), *arguments], capture_output=True, text=True, check=False, timeout=60
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout
