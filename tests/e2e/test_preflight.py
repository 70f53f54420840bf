"""The pre-flight check and the preStop hook: no update and no deletion takes a server that the majority needs."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.support.consul import Consul, server_names, wait_for
from tests.support.local_kubernetes import check_way_back
from tests.support.operations import consul_cluster
from tests.support.stack import Stack


def test_a_restarted_server_keeps_its_address_and_vote(consul: Consul) -> None:
    before = {peer.id: peer.name for peer in consul.peers()}
    address, pod_address = consul.member("consul-1").address, consul.address("consul-1")
    (service,) = [item for item in consul.objects("services") if item["metadata"]["name"] == "consul-1"]
    assert service["spec"]["clusterIP"] == address
    consul.kubectl("delete", "pod", "consul-1")
    consul.wait_healthy()
    assert consul.address("consul-1") not in ("", pod_address)
    assert consul.member("consul-1").address == address
    assert {peer.id: peer.name for peer in consul.peers()} == before


def zombies(consul: Consul) -> list[int]:
    """Return the number of zombie processes in the pods of two clients. They stay until the pod restarts."""
    count = r"grep -l '^State:\sZ' /proc/[0-9]*/status 2>/dev/null | wc -l"
    return [int(consul.run(client, "sh", "-c", count)) for client in ("consul-client-1", "consul-client-2")]


def test_a_server_that_is_away_keeps_its_vote(stack: Stack, consul: Consul) -> None:
    with consul.without("consul-0"):
        wait_for("a dead server", lambda: consul.member("consul-0", pod="consul-1").status == "failed")
        # Autopilot looks for dead servers every 10 s.
        time.sleep(12)
        before = zombies(consul)
        found = json.loads(consul_cluster(stack, "status", stack.name, "--json", check=False))
        assert zombies(consul) == before
        assert (found["votersThatAnswer"], found["toleratedLosses"], found["mayRestartServers"]) == (2, 0, False)
        assert any(problem.startswith("consul-0 is not a healthy voter") for problem in found["problems"])
        assert consul.member("consul-0", pod="consul-1").status == "failed"
        assert {peer.name for peer in consul.peers("consul-1") if peer.voter} == server_names(3)
    consul.wait_healthy()
    # Autopilot may need some seconds to take the server for healthy again.
    wait_for("no problems", lambda: "No problems" in consul_cluster(stack, "status", stack.name, check=None))


def test_no_server_is_restarted_while_another_is_away(stack: Stack, consul: Consul) -> None:
    before = consul.uids()
    changed = {"serverResources": {"requests": {"cpu": "120m", "memory": "128Mi"}}, "logLevel": "warn"}
    with stack.configured(stack.settings | changed), consul.without("consul-0"):
        refused = stack.refused()
        assert "consul-0 is not" in refused
        assert "allowDegraded" in refused
    consul.wait_healthy()
    after = consul.uids()
    assert after == before | {"consul-0": after["consul-0"]}
    status = consul_cluster(stack, "status", stack.name, check=False)
    assert "The last pulumi up of the whole stack failed" in status
    # The way back restarts no agent either.
    stack.up()
    assert consul.uids() == after


def test_a_deleted_service_of_a_server_gets_its_address_back(stack: Stack, consul: Consul) -> None:
    def addresses() -> dict[str, str]:
        services = {item["metadata"]["name"]: item["spec"]["clusterIP"] for item in consul.objects("services")}
        return {server: services[server] for server in server_names(3)}

    before = addresses()
    consul.kubectl("delete", "service", *server_names(3))
    stack.up()
    assert addresses() == before
    stack.preview("--expect-no-changes")
    consul.wait_healthy()


def test_an_update_does_not_interfere_with_a_rollout_of_others(stack: Stack, consul: Consul) -> None:
    consul.kubectl("rollout", "restart", "statefulset", "consul")
    assert "wait for its end" in stack.refused()
    consul.kubectl("rollout", "status", "statefulset", "consul", timeout=300)
    stack.preview("--expect-no-changes")
    # Without kubectl's annotation, the next update of the StatefulSet restarts no server.
    consul.kubectl("rollout", "undo", "statefulset", "consul")
    consul.kubectl("rollout", "status", "statefulset", "consul", timeout=300)
    consul.wait_healthy()


def test_a_degraded_cluster_shrinks_only_if_allowed(stack: Stack, settings: dict[str, Any], consul: Consul) -> None:
    stack.configure(settings | {"serverReplicas": 5})
    stack.up()
    consul.consul("kv", "put", "kept", "x")
    before = consul.uids("server")
    # The update does not end before consul-0 is back: it waits for all three servers.
    with ThreadPoolExecutor() as pool:
        with consul.without("consul-0"):
            stack.configure(settings)
            refused = stack.refused()
            assert "consul-0 is not" in refused
            assert "allowDegraded" in refused
            assert (
                consul.uids("server").items() >= {item: before[item] for item in before if item != "consul-0"}.items()
            )
            # The server that was to go could start again.
            assert "consul-4.json" in consul.kubectl("get", "configmap", "consul-addresses", "--output", "json")
            stack.configure(settings | {"allowDegraded": True})
            update = pool.submit(stack.up)
            wait_for("the end of consul-3 and consul-4", lambda: len(consul.uids("server")) == 3, 180)
            assert consul.consul("kv", "get", "kept", pod="consul-1") == "x\n"
            voters = {peer.name for peer in consul.peers(pod="consul-1") if peer.voter}
            assert not voters & {"consul-3", "consul-4"}
        update.result()
    consul.wait_healthy()
    consul.consul("kv", "delete", "kept")


def test_a_server_that_the_majority_needs_waits_before_it_stops(consul: Consul) -> None:
    before = consul.uids("server")
    with consul.without("consul-0"):
        # The others have a leader again, but gossip has not found the server dead.
        time.sleep(5)
        consul.kubectl("delete", "pod", "consul-2", "--wait=false")
        for number in range(20):
            assert "Success" in consul.consul("kv", "put", f"while/degraded/{number}", "x", pod="consul-1")
        assert consul.uids("server")["consul-2"] == before["consul-2"]
    consul.wait_healthy()
    assert consul.uids("server")["consul-2"] != before["consul-2"]
    consul.consul("kv", "delete", "-recurse", "while/")


def test_up_restores_the_servers_that_somebody_removed(stack: Stack, consul: Consul) -> None:
    consul.kubectl("scale", "statefulset", "consul", "--replicas=2")
    wait_for("end of consul-2", lambda: "consul-2" not in consul.uids())
    stack.up()
    assert {peer.name for peer in consul.peers() if peer.voter} == server_names(3)
    stack.preview("--expect-no-changes")


def test_a_change_with_which_no_server_starts_is_taken_back(stack: Stack, consul: Consul) -> None:
    check_way_back(stack, consul)


def wait_until_named(stack: Stack, pattern: str) -> None:
    wait_for(pattern, lambda: re.search(pattern, stack.update_log.read_text()), 30)


@pytest.mark.area("jobs")
def test_the_update_and_status_say_why_the_check_cannot_start(stack: Stack, consul: Consul) -> None:
    before, image = consul.uids(), "localhost:1/consul:1.22.99"

    def wait_for_status(text: str) -> None:
        wait_for(text, lambda: text in consul_cluster(stack, "status", stack.name, check=None), 180)

    consul.kubectl("create", "quota", "team", "--hard=limits.cpu=100")
    with stack.configured(stack.settings | {"image": image}), stack.updating():
        try:
            # Pulumi itself prints the refusal at once, but without the remedy.
            wait_until_named(stack, "warning: FailedCreate: .*failed quota: team: must specify limits.cpu.*Set limits")
            wait_for_status("Set limits.cpu in serverResources and clientResources")
        finally:
            consul.kubectl("delete", "quota", "team")
        wait_for_status(image)
    assert "Set limits.cpu in serverResources" in stack.update_log.read_text().partition("Diagnostics:")[2]
    stack.up()
    assert consul.uids() == before


@pytest.mark.area("jobs")
@pytest.mark.parametrize(
    ("change", "kind", "reason"),
    [
        (
            {"image": "localhost:1/consul:1.22.99"},
            "(ErrImagePull|ImagePullBackOff)",
            'image "localhost:1/consul:1.22.99"',
        ),
        (
            {"extraVolumes": [{"mountPath": "/etc/own", "secret": "missing"}]},
            "FailedMount",
            'secret "missing" not found',
        ),
        ({"nodeSelector": {"disk": "none"}}, "Pending", "didn't match Pod's node affinity/selector"),
    ],
    ids=["image", "secret", "node"],
)
def test_the_update_names_a_pod_that_cannot_start_within_30_s(stack, consul, change, kind, reason) -> None:
    before = consul.uids()
    with stack.configured(stack.settings | change), stack.updating():
        wait_until_named(stack, f"warning: {kind}: ")
    progress, _, summary = stack.update_log.read_text().partition("Diagnostics:")
    assert reason in summary
    assert "cannot start, and the update waits for it" in progress
    # The pod of the interrupted update is still there.
    assert "cannot start" not in stack.up()
    assert consul.uids() == before
