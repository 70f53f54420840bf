"""Servers are added and removed without losing a leader for long, and without losing a key."""

import re
from typing import Any

from tests.support.consul import Consul, server_names
from tests.support.stack import Stack
from tests.support.writes import writes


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
