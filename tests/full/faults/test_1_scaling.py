"""Agents are added and removed under writes, and `pulumi up` fails while a member is not declared."""

import re

from tests.support.consul import Consul, client_names, server_names, wait_for
from tests.support.settings import E2E_NAMESPACE
from tests.support.strangers import forget, member
from tests.support.writes import writes


def check_size(consul, servers, clients):
    assert {peer.name for peer in consul.peers() if peer.voter} == server_names(servers)
    assert f"MinQuorum = {servers}" in consul.consul("operator", "autopilot", "get-config")
    consul.wait_healthy(servers, clients)


def test_an_update_adds_agents_and_fails_until_a_stranger_is_gone(stack, consul):
    outputs, before = stack.outputs(), consul.uids()
    with writes(stack, consul):
        with member(consul, "stranger", outputs["gossipKey"], outputs["caCertificate"]):
            wait_for("stranger among the members", lambda: "stranger" in consul.alive())
            stack.configure(stack.settings | {"serverReplicas": 5, "clientReplicas": 4})
            printed = stack.refused()
            assert "client:stranger is not expected" in printed
        forget(consul, "stranger")
        stack.up()
        check_size(consul, servers=5, clients=4)
    assert before.items() <= consul.uids().items(), "a running agent was restarted"


def test_an_update_removes_agents_and_the_leader_among_them(stack):
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    staying = {agent: uid for agent, uid in consul.uids().items() if agent in server_names(3) | client_names(3)}
    with writes(stack, consul):
        consul.lead("consul-4")
        stack.configure(stack.settings | {"serverReplicas": 3, "clientReplicas": 3})
        stack.up()
        check_size(consul, servers=3, clients=3)
    assert staying.items() <= consul.uids().items(), "a running agent was restarted"
    # Clients would go on calling a server that stops without leaving, until gossip finds it dead.
    for agent in staying:
        assert not re.search("Marking consul-[34] as failed", consul.kubectl("logs", agent))
