"""The real Consul validates the configuration files of the agents."""

import subprocess
from pathlib import Path

import pytest

from consul_cluster.resources.consul import agent_config
from consul_cluster.resources.consul.outside_agents import outside_config
from consul_cluster.resources.trust.keys import gossip_key
from tests.support.add_ons import added, configs_of
from tests.support.graph import development
from tools import toolchain


@pytest.mark.parametrize("role", ["server", "client", "outside"])
def test_consul_accepts_the_configuration(tmp_path: Path, role: str) -> None:
    sinks = dict.fromkeys(("statsd", "dogstatsd", "statsite"), "metrics:8125")
    settings = development(
        image=toolchain.CONSUL_IMAGE,
        metrics_sinks=sinks,
        ui_metrics_url="http://metrics",
        log_json=True,
        recursors=("10.0.0.1",),
        server_addresses=("10.0.8.1", "10.0.8.2", "10.0.8.3"),
        outside_agents={"vm-1": "10.0.9.5"},
    )
    configs = configs_of(settings)
    files = {
        "server": {
            agent_config.SERVER_FILE: configs[agent_config.SERVER_FILE],
            agent_config.BOOTSTRAP_FILE: agent_config.bootstrap_config(settings),
        },
        "client": {agent_config.CLIENT_FILE: configs[agent_config.CLIENT_FILE]},
        "outside": {
            "agent.json": outside_config(settings, "vm-1", gossip_key("a"), "token", added(settings).agent_config)
        },
    }[role]
    for name, config in files.items():
        (tmp_path / name).write_text(agent_config.render(config))
    result = subprocess.run(
        [toolchain.binary("consul"), "validate", tmp_path], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    assert "deprecated" not in result.stdout + result.stderr
