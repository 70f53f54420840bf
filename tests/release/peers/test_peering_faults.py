"""A peering under load through faults and changes, in one Kubernetes or two: docs/reference/faults.md, Peers."""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path

import pytest

from tests.support.consul import wait_for
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import no_call_fails, prepare, running_caller, running_stores, wait_for_answers
from tests.support.operations import consul_cluster, rotate
from tests.support.outside import GATEWAY_ADDRESS, load_balancer
from tests.support.peers import (
    Pair,
    Site,
    add_meshes,
    clocks,
    pods_unreachable,
    route,
    servers_blocked,
    sites,
    ticking,
)
from tests.support.sites import explained
from tools import toolchain
from tools.devcluster import faults
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

ONE, TWO = "one Kubernetes", "two"

# Only east withdraws the instances of a silent peer: west's calls must go on.
SILENCE_SECONDS = 10

# A clock's round takes a second or two, on a busy machine several, and so does that of the other side.
UNAFFECTED_SECONDS = 15

# Kubernetes waits 20 s before it restarts a container for the third time.
RESTART_SECONDS = 45

# After several elections, Consul pauses for 64 s between two attempts. It finds a dead connection after 40 s.
ELECTIONS_SECONDS = 130


@pytest.fixture(scope="module", params=[TWO])
def pair(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    """Yield two peers; east has a snapshot from before their handshake. `caller` in west calls the stores in east."""
    with ExitStack() as stack:
        east = west = stack.enter_context(local_kubernetes("east", tmp_path_factory.mktemp("east"), nodes=1))
        if request.param == TWO:
            west = stack.enter_context(local_kubernetes("west", tmp_path_factory.mktemp("west"), nodes=1, second=True))
            route(east, west)
            stack.enter_context(load_balancer(east, "east"))
        pair = sites(tmp_path_factory.mktemp("peers"), east, west)
        add_meshes(pair)
        for site in pair:
            prepare(site.cluster, site.apps.namespace)
        changing = pair.east.stack.settings | {"clientReplicas": 2}
        # Two FAULTS upgrade one side and give east three servers. If one is not selected, its result is the start.
        selected = " ".join(item.name for item in request.session.items)
        if "upgrade of one side" in selected:
            east.load_image(toolchain.consul_image("consul-previous-image"))
            changing["image"] = f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"
        pair.east.stack.configure(changing)
        servers = 1 if "from one server to three" in selected else 3
        pair.east.update(peerSilenceSeconds=SILENCE_SECONDS, serverReplicas=servers)
        pair.west.update()
        for running in (clocks(pair), running_stores(pair.east.apps, 1), running_caller(pair.west.apps)):
            stack.enter_context(running)
        snapshot(pair.east, "unpeered")
        pair.peer()
        yield pair


def snapshot(site: Site, name: str) -> None:
    consul_cluster(site.stack, "snapshot", site.stack.name, Path(site.stack.folder, f"{name}.snap"))


def restore(site: Site, name: str) -> str:
    return consul_cluster(site.stack, "restore", site.stack.name, Path(site.stack.folder, f"{name}.snap"), "--yes")


def healthy(pair: Pair) -> None:
    for site in pair:
        settings = site.stack.settings
        site.consul.wait_healthy(int(settings["serverReplicas"]), int(settings["clientReplicas"]), 180)


def killed(*hit: Site) -> None:
    for site, leader in [(site, site.consul.leader()) for site in hit]:
        faults.kill(site.cluster, site.stack.name, leader, "consul")


def frozen(site: Site) -> None:
    container = (site.cluster, site.stack.name, site.consul.leader(), "consul")
    faults.freeze(*container)
    try:
        time.sleep(60)
    finally:
        faults.thaw(*container)


def rotated(key: str) -> Callable[[Pair], None]:
    def cause(pair: Pair) -> None:
        stack = pair.east.stack
        consul_cluster(stack, *rotate(stack, key))
        stack.read_settings()

    return cause


def mesh_ca_rotated(pair: Pair) -> None:
    """The dialer trusts the acceptor by this CA, so it must also connect anew afterwards."""
    config, old = pair.east.api("connect/ca/configuration"), pair.east.api("connect/ca/roots")["ActiveRootID"]
    config["Config"] |= {"PrivateKeyType": "ec", "PrivateKeyBits": 384}
    pair.east.api("connect/ca/configuration", "PUT", config)
    wait_for("another root", lambda: pair.east.api("connect/ca/roots")["ActiveRootID"] != old)
    time.sleep(10)
    killed(pair.east)


def upgraded(site: Site) -> None:
    assert site.stack.settings["image"] != toolchain.CONSUL_IMAGE
    site.update(image=toolchain.CONSUL_IMAGE)


def restored(site: Site) -> None:
    snapshot(site, "peered")
    assert "warning" not in restore(site, "peered")


# The fault, and for how long a side may have no news, or report an instance that is gone.
FAULTS: dict[str, tuple[Callable[[Pair], object], int]] = {
    "dialing server killed": (lambda pair: killed(pair.west), RESTART_SECONDS),
    "accepting server killed": (lambda pair: killed(pair.east), RESTART_SECONDS),
    "both servers killed": (lambda pair: killed(*pair), RESTART_SECONDS),
    "a server's pod deleted": (lambda pair: pair.east.consul.kubectl("delete", "pod", "consul-0"), RESTART_SECONDS),
    "from one server to three": (lambda pair: pair.east.update(serverReplicas=3), RESTART_SECONDS),
    "leader killed": (lambda pair: killed(pair.east), RESTART_SECONDS),
    "leader frozen": (lambda pair: frozen(pair.east), ELECTIONS_SECONDS),
    "upgrade of one side": (lambda pair: upgraded(pair.east), ELECTIONS_SECONDS),
    "rotation of the certificates": (rotated("certificates"), UNAFFECTED_SECONDS),
    "rotation of the gossip key": (rotated("gossip"), UNAFFECTED_SECONDS),
    "rotation of the CA": (rotated("ca"), UNAFFECTED_SECONDS),
    "rotation of the tokens": (rotated("tokens"), ELECTIONS_SECONDS),
    "rotation of the mesh's CA": (mesh_ca_rotated, ELECTIONS_SECONDS),
    "restore of the acceptor": (lambda pair: restored(pair.east), ELECTIONS_SECONDS),
    "restore of the dialer": (lambda pair: restored(pair.west), ELECTIONS_SECONDS),
}


@pytest.mark.parametrize("pair", [ONE], indirect=True)
def test_the_peering_comes_back_by_itself(pair: Pair) -> None:
    check_comes_back("both servers killed", pair)


@pytest.mark.parametrize("pair", [TWO], indirect=True)
@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(name, marks=pytest.mark.area("peering-rotations" if "rotation" in name else "peering-remote"))
        for name in FAULTS
    ],
)
def test_a_peering_with_another_kubernetes_comes_back_by_itself(fault: str, pair: Pair) -> None:
    check_comes_back(fault, pair)


def check_comes_back(fault: str, pair: Pair) -> None:
    cause, seconds = FAULTS[fault]
    wait_for_answers(pair.west.apps)
    # A restore replaces the catalog, and with it the registrations of the stores.
    calls = nullcontext() if fault == "restore of the acceptor" else no_call_fails(pair.west.apps)
    with calls, ticking(pair) as lags:
        cause(pair)
        time.sleep(3)
        healthy(pair)
    wait_for_answers(pair.west.apps)
    assert max(max(lag.gap, lag.stale) for lag in lags.values()) <= seconds
    # Only a restore brings back an instance that is older than the last news.
    if not fault.startswith("restore"):
        assert max(lag.stale - lag.gap for lag in lags.values()) <= UNAFFECTED_SECONDS


def test_the_instances_of_a_silent_peer_stay_unless_they_are_withdrawn(pair: Pair) -> None:
    east, west = pair
    west.register("web")
    wait_for("instance", lambda: east.imported("web"))
    # The first one comes 15 s after the handshake. Without it, the status has no time to report.
    wait_for("heartbeat", lambda: str(west.api("peering/east")["StreamStatus"]["LastHeartbeat"]).startswith("20"))
    with no_call_fails(west.apps), ticking(pair) as lags, servers_blocked(pair):
        opens = time.monotonic() + 150
        wait_for("message", lambda: "The peer east is silent, last heard 20" in west.status(), 70)
        wait_for("withdrawal", lambda: not east.imported("tick"), 90)
        time.sleep(opens - time.monotonic())
        assert (east.imported("web"), len(west.imported("tick"))) == ([], 1)
    # It has not changed in west, and is healthy again all the same.
    assert east.imported("web")
    assert lags["east"].stale < 90 < 145 < lags["west"].stale


def test_the_command_mends_a_restore_from_before_the_peering(pair: Pair) -> None:
    with ticking(pair):
        restore(pair.east, "unpeered")
        assert "There is no peering with west" in pair.east.status()
        pair.peer()
    wait_for_answers(pair.west.apps)


@pytest.mark.parametrize("pair", [TWO], indirect=True)
def test_behind_a_load_balancer_the_gateways_need_no_route(pair: Pair) -> None:
    def wait_for_new_gateways() -> None:
        east.consul.kubectl("rollout", "status", "deployment/consul-mesh-gateway")
        wait_for("end of the old gateways", lambda: east.consul.kubectl("get", "pods").count("gateway") == 2)

    east, west = pair
    with no_call_fails(west.apps):
        east.update(meshGatewayAddress=GATEWAY_ADDRESS)
        wait_for_new_gateways()
    with pods_unreachable(pair), no_call_fails(west.apps):
        assert "warning" not in pair.peer()
        for _ in range(2):
            east.consul.kubectl("rollout", "restart", "deployment/consul-mesh-gateway")
            wait_for_new_gateways()
    assert "instances of store that Envoy knows" in explained(east.stack, "mesh_gateway", "store")
    east.update(meshGatewayAddress="")
    wait_for_answers(west.apps)
