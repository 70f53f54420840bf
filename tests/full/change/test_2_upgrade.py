"""One update under load takes a stack of format 7 to this checkout, and to its version of Consul."""

import json
import re

from consul_cluster.basics.image_references import tag_version
from tests.full.change.observers import CALLED
from tests.support.applications import instances
from tests.support.consul import wait_for
from tests.support.mesh import CURL, STORES, envoy_metrics, healthy_proxies, no_call_fails, roll_out, wait_for_answers
from tests.support.operations import consul_cluster
from tools import toolchain
from tools.toolchain.parts import CONSUL_VERSION


def test_the_upgrade_restarts_one_server_at_a_time(upgrade, consul):
    assert not {*upgrade.servers.values()} & {*consul.uids("server").values()}
    assert upgrade.most_servers_missing == 1
    assert {agent["spec"]["containers"][0]["image"] for agent in consul.agents()} == {toolchain.CONSUL_IMAGE}
    servers = json.loads(consul.consul("operator", "autopilot", "state", "-format=json"))["Servers"]
    assert {server["Version"] for server in servers.values()} == {CONSUL_VERSION}


def test_the_upgrade_keeps_keys_tokens_and_volumes(upgrade, stack, consul):
    assert consul.consul("kv", "get", "previous/version") == "kept\n"
    changed = {name for name, value in upgrade.outputs.items() if stack.outputs()[name] != value}
    # From 2.0.3 on, the agents' configuration has a limit for gRPC.
    assert changed == ({"image", "configMapName"} if tag_version(toolchain.CONSUL_IMAGE) >= (2, 0, 3) else {"image"})
    assert upgrade.urns <= stack.urns()
    assert upgrade.lasting_objects <= consul.lasting_objects()
    stack.preview("--expect-no-changes")


def test_the_upgrade_saves_a_snapshot_before_it_restarts_the_servers(consul):
    (job,) = consul.objects("jobs", "--selector=app.kubernetes.io/name=consul-snapshot")
    first_restart = min(server["metadata"]["creationTimestamp"] for server in consul.agents("server"))
    assert job["status"]["completionTime"] <= first_restart


def test_the_caller_of_the_last_release_calls_new_pods(mesh):
    with no_call_fails(mesh, CALLED):
        roll_out(mesh)


def test_after_the_restore_of_a_snapshot_of_the_previous_version_no_pod_needs_a_restart(upgrade, stack, consul, mesh):
    """The snapshot has other stores, and lacks the tokens of the running ones, and an entry that Envoy knows."""
    running = {store: healthy_proxies(consul, store) for store in STORES.values()}
    astray = {"Kind": "service-resolver", "Name": "store", "Redirect": {"Service": "none"}}
    consul.consul("config", "write", "-", stdin=json.dumps(astray))
    consul.consul("kv", "delete", "previous/version")
    consul_cluster(stack, "restore", stack.name, upgrade.snapshot, "--yes")
    assert consul.consul("kv", "get", "previous/version") == "kept\n"
    wait_for("running pods", lambda: {store: healthy_proxies(consul, store) for store in running} == running)
    wait_for("end of the dead pods", lambda: all(len(instances(consul, store, "")) == 1 for store in running))
    wait_for_answers(mesh)
    for (pod,) in running.values():
        wait_for("stream", lambda pod=pod: re.search("connected_state{.*} 1", envoy_metrics(mesh, pod)))
    wait_for("answer of the gateway", lambda: mesh.run("caller", *CURL, "--fail", f"{CALLED[80]}/health"))
