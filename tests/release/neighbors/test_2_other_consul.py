"""The steps of docs/how-to/addons/other-consul.md, with a plain Consul."""

import json

from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import running_stores
from tests.support.operations import consul_cluster
from tests.support.other_consul import DELETE, check_both_ways, connect, follow, running_other_consul
from tests.support.pods import IDLE, running


def test_the_old_and_the_new_mesh_connect_to_each_other(cluster, stack, consul, mesh, tmp_path):
    caller = application("caller", IDLE, mesh="true", upstreams="legacy:7000")
    with running_other_consul(cluster) as old:
        connect(stack, old, tmp_path)
        with running_stores(mesh, 1), running(mesh, account("caller"), caller):
            check_both_ways(mesh, old)
            # The command fails if it finds any problem.
            status = json.loads(consul_cluster(stack, "status", stack.name, "--json"))
            peers = [(peer["name"], peer["state"], peer["imports"]) for peer in status["peers"]]
            assert peers == [("old", "connected", ["legacy"])]
            follow(stack, DELETE, tmp_path)
            wait_for("end of the peering", lambda: consul.api("peerings") == [])
