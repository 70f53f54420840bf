"""Two stacks in one Kubernetes find each other's services: docs/how-to/addons/peering.md."""

import json
import re

from tests.support.consul import wait_for
from tests.support.mesh import CURL, STORES, no_call_fails, one_of, wait_for_answers
from tests.support.operations import consul_cluster, kubectl_wrapped
from tests.support.peers import ADDRESSES, SHARED, kill_leaders


def resolved(site, name):
    answer = site.consul.run("consul-client-0", "nslookup", "-type=a", name, "127.0.0.1:8600", check=False)
    return re.findall(r"Address: (10\.\S+)", answer)


def scale_stores(mesh, replicas):
    mesh.kubectl("scale", "deployment", *STORES.values(), f"--replicas={replicas}")
    mesh.kubectl("rollout", "status", "deployment", *STORES.values())
    selector = f"--selector=app in ({','.join(STORES.values())})"
    wait_for("end of the pods", lambda: len(mesh.objects("pods", selector)) == replicas * len(STORES))


def test_without_a_peering_calls_stay_at_home(pair, mesh):
    assert "There is no peering with west" in pair.east.status()
    wait_for_answers(mesh)


def test_after_the_handshake_each_finds_what_the_other_exports(pair, mesh):
    for site, service in ((pair.east, "private"), (pair.east, SHARED), (pair.west, SHARED)):
        site.register(service)
    printed = pair.peer()
    assert "SERVICE.service.east.peer.consul" in printed
    assert "warning" not in printed
    for site in pair:
        name = f"{SHARED}.service.{site.peer}.peer.consul"
        assert wait_for(name, lambda site=site, name=name: resolved(site, name)) == [ADDRESSES[site.peer]]
    assert resolved(pair.west, "private.service.east.peer.consul") == []
    status = json.loads(consul_cluster(pair.east.stack, "status", "east", "--json"))
    assert [(peer["name"], peer["state"], peer["imports"]) for peer in status["peers"]] == [
        ("west", "connected", [SHARED])
    ]


def test_only_the_peers_servers_reach_the_port(pair):
    def answer(caller, port):
        url = f"https://{pair.east.consul.address('consul-0')}:{port}"
        return pair.west.consul.run(caller, "curl", "--silent", "--show-error", "-km3", url, check=False)

    assert "timed out" not in answer("consul-0", 8503)
    for caller, port in (("consul-0", 8501), ("consul-0", 8300), ("consul-client-0", 8503)):
        assert "timed out" in answer(caller, port)


def test_the_handshake_repeats_in_any_order_and_shows_no_secret(pair, tmp_path):
    stack, calls = pair.east.stack, tmp_path / "calls"
    (before,) = pair.east.api("peerings")
    # The base64 of {"CA":, with which every peering token begins.
    assert pair.east.api("peering/token", "POST", {"PeerName": "west"})["PeeringToken"].startswith("eyJDQSI6")
    with kubectl_wrapped(stack, tmp_path, f'echo "$@" >>{calls}; exec kubectl "$@"'):
        printed = consul_cluster(stack, "peer", "west", "east")
    assert [each["ID"] for each in pair.east.api("peerings")] == [before["ID"]]
    assert "peering/establish" in calls.read_text()
    assert "eyJDQSI6" not in printed + calls.read_text()


def test_the_mesh_and_the_query_fail_over_and_back(pair, mesh):
    east, west = pair
    wait_for("gateways", lambda: all(len(west.imported(f"{name}-sidecar-proxy")) == 2 for name in STORES.values()))
    with no_call_fails(mesh):
        for replicas, home in ((0, east), (1, west), (0, east)):
            scale_stores(mesh, replicas)
            address = one_of(home.apps, "store")["status"]["podIP"]
            wait_for(address, lambda address=address: resolved(west, "store.query.consul") == [address])


def test_no_call_to_the_peer_fails_while_its_gateways_are_replaced(pair, mesh):
    with no_call_fails(mesh):
        pair.east.replace_mesh_gateways()


def test_the_peering_comes_back_after_both_leaders_are_killed(pair, mesh):
    with no_call_fails(mesh):
        kill_leaders(*pair)
        pair.wait_for_news()


def test_an_intention_for_a_caller_at_home_is_none_for_that_of_the_peer(pair, mesh):
    def answers():
        return [mesh.run("caller", *CURL, f"127.0.0.1:{port}/health", check=False)[:2] for port in STORES]

    assert answers() == ["ok", "ok"]
    pair.east.update(intentions={store: ["caller"] for store in STORES.values()})
    wait_for("denial", lambda: "ok" not in answers())
    assert not any("ok" in answers() for _ in range(5))
