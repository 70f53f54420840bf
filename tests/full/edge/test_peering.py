"""Two stacks in one Kubernetes find each other's services: docs/how-to/addons/peering.md.

test_peering_faults.py has the faults.
"""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.consul import wait_for
from tests.support.mesh import STORES, no_call_fails, prepare, running_caller, running_stores
from tests.support.operations import consul_cluster, kubectl_wrapped
from tests.support.peers import ADDRESSES, Pair, Site, add_meshes, sites
from tools.devcluster.local_kubernetes import LocalKubernetes


@pytest.fixture(scope="module")
def pair(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    """Yield two stacks that have not shaken hands. Each has an instance of `web`, and east also one of `private`."""
    pair = sites(tmp_path_factory.mktemp("peers"), cluster, cluster)
    pair.west.stack.configure(pair.west.stack.settings | {"failover": {"web": ["east"]}})
    with ThreadPoolExecutor() as pool:
        list(pool.map(Site.update, pair))
    for site, service in ((pair.east, "web"), (pair.east, "private"), (pair.west, "web")):
        site.register(service)
    yield pair
    for site in pair:
        site.apps.kubectl("delete", "namespace", site.stack.name, "--wait=false", "--ignore-not-found")


def resolved(site: Site, name: str) -> list[str]:
    answer = site.consul.run("consul-client-0", "nslookup", "-type=a", name, "127.0.0.1:8600", check=False)
    return re.findall(r"Address: (10\.\S+)", answer)


def test_after_the_handshake_each_finds_what_the_other_exports(pair: Pair) -> None:
    assert "There is no peering with west: run consul-cluster peer" in pair.east.status()
    assert "In stack west: SERVICE.service.east.peer.consul" in pair.peer()
    for site in pair:
        name = f"web.service.{site.peer}.peer.consul"
        assert wait_for(name, lambda site=site, name=name: resolved(site, name)) == [ADDRESSES[site.peer]]
    assert resolved(pair.west, "private.service.east.peer.consul") == []
    status = json.loads(consul_cluster(pair.west.stack, "status", "west", "--json"))
    assert [(peer["name"], peer["state"], peer["imports"]) for peer in status["peers"]] == [
        ("east", "connected", ["tick", "web"])
    ]


def test_a_query_answers_from_the_peer_while_no_instance_here_is_healthy(pair: Pair) -> None:
    for status, home in (("passing", "west"), ("critical", "east"), ("passing", "west")):
        pair.west.register("web", status)
        assert resolved(pair.west, "web.query.consul") == [ADDRESSES[home]]


def test_only_the_peers_servers_reach_the_port(pair: Pair) -> None:
    def answer(caller: str, port: int) -> str:
        url = f"https://{pair.east.consul.address('consul-0')}:{port}"
        return pair.west.consul.run(caller, "curl", "--silent", "--show-error", "-km3", url, check=False)

    assert "timed out" not in answer("consul-0", 8503)
    for caller, port in (("consul-0", 8501), ("consul-0", 8300), ("consul-client-0", 8503)):
        assert "timed out" in answer(caller, port)


def test_the_handshake_repeats_in_any_order_and_shows_no_secret(pair: Pair, tmp_path) -> None:
    stack, calls = pair.east.stack, tmp_path / "calls"
    (before,) = pair.east.api("peerings")
    with kubectl_wrapped(stack, tmp_path, f'echo "$@" >>{calls}; exec kubectl "$@"'):
        printed = consul_cluster(stack, "peer", "west", "east")
    assert [each["ID"] for each in pair.east.api("peerings")] == [before["ID"]]
    assert "peering/establish" in calls.read_text()
    # The base64 of {"CA":, with which every peering token begins.
    assert pair.east.api("peering/token", "POST", {"PeerName": "west"})["PeeringToken"].startswith("eyJDQSI6")
    assert "eyJDQSI6" not in printed + calls.read_text()


def test_a_peering_that_one_side_has_deleted_is_mended(pair: Pair) -> None:
    for site, other in (pair, pair[::-1]):
        site.api(f"peering/{site.peer}", "DELETE")
        wait_for("message", lambda other=other: f"The peer {other.peer} has ended the peering" in other.status())
        pair.peer()
        wait_for("instances", lambda: all(each.imported("web") for each in pair))


def test_a_restore_brings_back_the_exports_and_queries_that_its_snapshot_lacks(pair: Pair, tmp_path) -> None:
    west, file = pair.west, tmp_path / "bare.snap"
    for path in ("config/exported-services/default", f"query/{west.api('query')[0]['ID']}"):
        west.api(path, "DELETE")
    wait_for("end of the export", lambda: not pair.east.imported("web"))
    consul_cluster(west.stack, "snapshot", "west", file)
    printed = consul_cluster(west.stack, "restore", "west", file, "--yes")
    assert "Restarting the leader" in printed
    assert "warning" not in printed
    assert [query["Name"] for query in west.api("query")] == ["web"]
    wait_for("export", lambda: pair.east.imported("web"), 130)


def test_the_end_removes_what_was_imported(pair: Pair) -> None:
    pair.peer("--end")
    assert [(site.api("peerings"), site.imported("web")) for site in pair] == [([], []), ([], [])]


def test_the_mesh_fails_over_and_back(pair: Pair) -> None:
    def answers() -> list[str]:
        call = ("curl", "--silent", "--max-time", "5")
        return [west.apps.run("caller", *call, f"127.0.0.1:{port}/health", check=False)[:2] for port in STORES]

    east, west = pair
    pair.peer("--end")
    add_meshes(pair)
    for site in pair:
        prepare(site.cluster, site.apps.namespace)
        site.update()
    with running_stores(east.apps, 1), running_caller(west.apps):
        with running_stores(west.apps, 1):
            # Without a peering, calls stay at home.
            wait_for("answers of west", lambda: answers() == ["ok", "ok"])
            assert "warning" not in pair.peer()
            wait_for(
                "gateways", lambda: all(len(west.imported(f"{name}-sidecar-proxy")) == 2 for name in STORES.values())
            )
            with no_call_fails(west.apps):
                for replicas in (0, 1, 0):
                    west.apps.kubectl("scale", "deployment", *STORES.values(), f"--replicas={replicas}")
                    west.apps.kubectl("rollout", "status", "deployment", *STORES.values())
                    wait_for("end of the pods", lambda count=1 + 2 * replicas: len(west.apps.objects("pods")) == count)
                east.consul.kubectl("rollout", "restart", "deployment/consul-mesh-gateway")
                east.consul.kubectl("rollout", "status", "deployment/consul-mesh-gateway")
                wait_for("end of the old gateways", lambda: east.consul.kubectl("get", "pods").count("gateway") == 2)
        wait_for("no problems", lambda: "No problems" in east.status())
        # An intention for the caller of this cluster is none for that of the peer.
        east.update(intentions={store: ["caller"] for store in STORES.values()})
        wait_for("denial", lambda: "ok" not in answers())
        east.consul.kubectl("scale", "deployment/consul-mesh-gateway", "--replicas=0")
        wait_for("message", lambda: "The Deployment consul-mesh-gateway has no pod" in east.status())
        assert "no gateway is healthy" in pair.peer()


def test_a_removed_peer_is_ended(pair: Pair) -> None:
    west = pair.west
    pair.peer()
    west.update(peers={}, failover={})
    assert (west.api("query"), west.api("config/exported-services")) == ([], [])
    wait_for("end of the peering", lambda: west.api("peerings") == [])
    assert "The setting peers of stack west has no entry east" in pair.peer(check=False)
