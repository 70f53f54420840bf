"""The steps of docs/how-to/addons/other-consul.md, with a plain Consul."""

import json

import pytest

from tests.support.applications import account, application
from tests.support.mesh import running_stores
from tests.support.operations import consul_cluster
from tests.support.other_consul import DELETE, check_both_ways, connect, follow, peer_settings, running_other_consul
from tests.support.pods import IDLE, running


@pytest.fixture(scope="module")
def old(cluster):
    with running_other_consul(cluster) as old:
        yield old


def test_the_old_and_the_new_mesh_connect_to_each_other(cluster, stack, consul, mesh, old, tmp_path):
    def peers():
        status = json.loads(consul_cluster(stack, "status", stack.name, "--json"))
        return [(peer["name"], peer["state"], peer["imports"]) for peer in status["peers"]]

    before = stack.settings
    stack.configure(before | peer_settings(cluster))
    stack.up()
    connect(stack, old, tmp_path)
    caller = application("caller", IDLE, mesh="true", upstreams="legacy:7000")
    with running_stores(mesh, 1), running(mesh, account("caller"), caller):
        check_both_ways(mesh, old)
        assert peers() == [("old", "connected", ["legacy"])]
        # The ACL Job runs again, and keeps a peering that it has not created.
        stack.configure(stack.settings | {"serviceTokens": ["other"]})
        stack.up()
        check_both_ways(mesh, old)
        assert peers() == [("old", "connected", ["legacy"])]
    follow(stack, DELETE, tmp_path)
    stack.configure(before)
    stack.up()
    assert consul.api("peerings") == []
