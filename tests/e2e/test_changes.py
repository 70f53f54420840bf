"""Changed settings roll out without losing a leader for long, and without losing a key."""

import re
from typing import Any

import pytest

from tests.support.applications import unharmed
from tests.support.consul import Consul, server_names
from tests.support.settings import E2E_DEVELOPMENT, REGISTERING
from tests.support.stack import Stack
from tests.support.writes import writes
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

PREVIOUS_IMAGE = f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"


@pytest.fixture(scope="session")
def first_image(cluster: LocalKubernetes) -> str:
    """Start the stack with the previous default version of Consul, which the first test upgrades."""
    cluster.load_image(toolchain.consul_image("consul-previous-image"))
    return PREVIOUS_IMAGE


def test_an_upgrade_restarts_one_server_at_a_time(stack: Stack, consul: Consul, apps: Consul) -> None:
    assert stack.settings["image"] == PREVIOUS_IMAGE
    stack.configure(E2E_DEVELOPMENT | REGISTERING)
    before = consul.uids("server")
    with unharmed(consul, apps), writes(stack, consul), consul.watched("server", 3) as missing:
        stack.up()
    assert not set(before.values()) & set(consul.uids("server").values())
    assert max(missing) == 1, "more than one server was gone at a time"
    assert {server["spec"]["containers"][0]["image"] for server in consul.agents("server")} == {toolchain.CONSUL_IMAGE}


@pytest.mark.soak
def test_servers_scale_up_and_down_with_every_key(stack: Stack, settings: dict[str, Any], consul: Consul) -> None:
    before = consul.uids()
    with writes(stack, consul):
        for servers in (5, 3):
            stack.configure(settings | {"serverReplicas": servers})
            stack.up()
            assert {peer.name for peer in consul.peers() if peer.voter} == server_names(servers)
            autopilot = consul.consul("operator", "autopilot", "get-config")
            assert f"MinQuorum = {servers}" in autopilot
            with stack.configured(settings | {"logLevel": "warn"}):
                printed = " ".join(stack.preview(check=servers == 3).split())
            assert ("change the number alone" in printed) is (servers == 5)
            # Make a server the leader that the next step removes.
            consul.lead(f"consul-{servers - 1}")
    after = consul.uids()
    assert after == before, "a running agent was restarted"
    # Clients would go on calling a server that stops without leaving, until gossip finds it dead.
    for agent in after:
        assert not re.search("Marking consul-[34] as failed", consul.kubectl("logs", agent))
