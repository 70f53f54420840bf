"""What keeps a server's new pod from starting. tests/full/updates has a real Kubernetes."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.basics.identity import HOSTNAME_LABEL, ZONE_LABEL
from consul_cluster.basics.kubectl import Kubectl
from consul_cluster.resources.kubernetes.platform import Node
from consul_cluster.update.live.obstacles import (
    Source,
    Surroundings,
    Trial,
    expected_pod,
    obstacles,
    read_surroundings,
    sources,
)
from consul_cluster.update.live.room import amounts
from tests.support.graph import declare, development
from tests.support.live_objects import claim, pod, quota, servers, volume
from tests.support.scripts import write_program

seeded = settings(derandomize=True, database=None, deadline=None)
PODS = [pod(f"consul-{ordinal}", f"node-{ordinal}") for ordinal in range(3)]
CORDONED = [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]


def node(number, cpu="1", taints=()):
    return Node(f"node-{number}", {HOSTNAME_LABEL: f"node-{number}", ZONE_LABEL: "a"}, taints, {"cpu": cpu})


def storage(key=HOSTNAME_LABEL):
    values = [f"node-{ordinal}" if key == HOSTNAME_LABEL else "a" for ordinal in range(3)]
    return [each for ordinal in range(3) for each in (claim(ordinal), volume(ordinal, {key: values[ordinal]}))]


def found(stateful_set, *objects, **around):
    return [*obstacles(stateful_set, Surroundings([*PODS, *objects], **around))]


@seeded
@given(st.integers(0, 400), st.integers(0, 400), st.integers(0, 1500), st.integers(0, 2500))
def test_a_quota_is_an_obstacle_exactly_if_a_step_of_the_rollout_exceeds_it(old, new, others, hard):
    used, fails = others + 3 * old, False
    pods = [pod(f"consul-{ordinal}", "node-0", f"{old}m") for ordinal in range(3)]
    around = Surroundings([*pods, quota("requests.cpu", f"{hard}m", f"{used}m")])
    for _ in pods:
        used += new - old
        fails |= used > hard
    assert bool([*obstacles(servers(f"{new}m"), around)]) is fails


@seeded
@given(st.integers(1, 1200), st.lists(st.integers(0, 900), min_size=3, max_size=3))
def test_a_local_volume_needs_room_on_its_own_node(new, taken):
    neighbours = [pod(f"app-{number}", f"node-{number}", f"{cpu}m") for number, cpu in enumerate(taken)]
    findings = found(servers(f"{new}m"), *storage(), nodes=[*map(node, range(4))], neighbours=neighbours + PODS)
    assert {each.server for each in findings} == {f"consul-{n}" for n, cpu in enumerate(taken) if cpu + new > 1000}
    assert all(each.certain for each in findings)


def test_a_server_that_can_move_gets_at_most_a_warning():
    nodes = [node(0, taints=CORDONED), node(1), node(2)]
    assert found(servers(), *storage(ZONE_LABEL), nodes=nodes) == []
    spread = servers(topologySpreadConstraints=[{"topologyKey": HOSTNAME_LABEL, "minDomains": 3}])
    (warning,) = found(spread, *storage(ZONE_LABEL), nodes=nodes)
    assert (warning.certain, "unless an autoscaler adds one" in warning.text) == (False, True)
    assert found(spread, *storage(ZONE_LABEL), nodes=[*nodes, node(3)]) == []


def test_a_new_node_keeps_servers_that_share_a_node_from_their_local_volumes():
    five = servers(topologySpreadConstraints=[{"topologyKey": HOSTNAME_LABEL, "maxSkew": 1, "minDomains": 3}])
    five["spec"]["replicas"] = 5
    places = {ordinal: f"node-{ordinal % 3}" for ordinal in range(5)}
    objects = [
        each
        for ordinal, place in places.items()
        for each in (pod(f"consul-{ordinal}", place), claim(ordinal), volume(ordinal, {HOSTNAME_LABEL: place}))
    ]
    assert [*obstacles(five, Surroundings(objects, [*map(node, range(3))]))] == []
    findings = [*obstacles(five, Surroundings(objects, [*map(node, range(4))]))]
    assert {each.server for each in findings} == {"consul-0", "consul-1", "consul-3", "consul-4"}
    assert all(each.certain and "Set a nodeSelector" in each.text for each in findings)


@pytest.mark.parametrize(
    ("zones", "rule", "stuck"),
    [
        ("aab", "DoNotSchedule", set()),
        ("aabc", "DoNotSchedule", {"consul-0", "consul-1"}),
        ("aabc", "ScheduleAnyway", set()),
    ],
)
def test_a_required_spread_keeps_servers_from_uneven_zonal_volumes(zones, rule, stuck):
    spread = servers(topologySpreadConstraints=[{"topologyKey": ZONE_LABEL, "maxSkew": 1, "whenUnsatisfiable": rule}])
    nodes = [Node(f"node-{number}", {ZONE_LABEL: zone}) for number, zone in enumerate(zones)]
    disks = [each for ordinal in range(3) for each in (claim(ordinal), volume(ordinal, {ZONE_LABEL: zones[ordinal]}))]
    findings = found(spread, *disks, nodes=nodes)
    assert {each.server for each in findings} == stuck
    assert all(each.certain and each.text.endswith("Set zoneSpread to preferred") for each in findings)


def test_pods_of_a_lower_priority_make_room():
    around = {"nodes": [*map(node, range(3))], "neighbours": [pod("app", "node-1", "900m")]}
    assert len(found(servers("500m"), *storage(), **around)) == 1
    assert found(servers("500m", priority=10), *storage(), **around) == []
    assert len(found(servers("500m", priority=10, preemptionPolicy="Never"), *storage(), **around)) == 1


@pytest.mark.parametrize(("new_class", "certain"), [("low", True), ("high", False)])
def test_a_full_node_is_only_a_warning_while_the_new_priority_is_unknown(new_class, certain):
    new, old = servers("500m", priorityClassName=new_class), pod("consul-2", "node-2", priority=1)
    trial = Trial(expected_pod(new, servers(priorityClassName="low"), old))
    neighbours = [pod("app", "node-1", "900m", priority=5)]
    (finding,) = found(new, *storage(), nodes=[*map(node, range(3))], neighbours=neighbours, trial=trial)
    assert finding.certain is certain


def test_overhead_and_the_resources_of_the_whole_pod_count():
    sandboxed = pod("app", "a", overhead={"cpu": "250m"}, resources={"requests": {"cpu": "1"}})
    assert (str(amounts(sandboxed)["cpu"]), amounts(sandboxed, "limits")) == ("1.250", {})


def test_a_scoped_quota_counts_only_if_the_dry_run_names_it():
    full = quota("pods", "2", "3", scopes=["BestEffort"])
    assert found(servers(), full) == []
    (finding,) = found(servers(), full, trial=Trial(refusal="forbidden: exceeded quota: team, requested: pods=1"))
    assert "it allows 2 of pods, and 3 are in use" in finding.text


def test_what_admission_adds_counts():
    admitted = pod("new", "", "100m")
    admitted["spec"]["initContainers"] = [{**admitted["spec"]["containers"][0], "restartPolicy": "Always"}]
    assert str(amounts(admitted)["cpu"]) == "0.200"
    assert found(servers(), quota("cpu", "500m", "300m")) == []
    assert len(found(servers(), quota("cpu", "500m", "300m"), trial=Trial(admitted))) == 1


def test_without_a_dry_run_only_what_admission_has_added_is_expected_again():
    sidecar = {"name": "own", "resources": {"requests": {"cpu": "200m"}}}
    running, old = (
        servers(tolerations=[{"key": "own"}]),
        pod("consul-2", "a", tolerations=[{"key": "own"}, {"key": "pool"}]),
    )
    running["spec"]["template"]["spec"]["containers"].append(sidecar)
    old["spec"]["containers"] += [sidecar, {"name": "injected", "resources": {"requests": {"cpu": "10m"}}}]
    expected = expected_pod(servers("300m"), running, old)
    assert (str(amounts(expected)["cpu"]), expected["spec"]["tolerations"]) == ("0.310", [{"key": "pool"}])


@pytest.mark.parametrize(
    ("as_controller", "certain"),
    [
        ("exit", []),
        ('case "$*" in *can-i*) exit ;; esac; echo denied >&2; exit 1', [True]),
        ("echo forbidden: cannot impersonate >&2; exit 1", [False]),
        ("echo impersonation request has been denied >&2; exit 1", [False]),
    ],
)
def test_only_a_refusal_of_the_controller_is_certain(tmp_path, monkeypatch, as_controller, certain):
    write_program(
        tmp_path, "kubectl", f'case "$*" in *--as=*) {as_controller} ;; *create*) echo denied >&2; exit 1 ;; esac'
    )
    monkeypatch.setenv("PATH", str(tmp_path))
    around = read_surroundings(Kubectl(), servers(), servers())
    assert [each.certain for each in obstacles(servers(), around)] == certain


@pytest.mark.parametrize(
    ("key", "local"),
    [(HOSTNAME_LABEL, True), ("topology.topolvm.io/node", True), ("csi.hetzner.cloud/location", False)],
)
def test_a_volume_is_local_if_its_affinity_names_a_node(key, local):
    nodes = [Node("node-0", {key: "a"}, CORDONED), node(1), node(2)]
    (finding,) = found(servers(), claim(0), volume(0, {key: "a"}), nodes=nodes)
    assert finding.certain is local


def test_what_is_unknown_is_no_obstacle():
    assert [*obstacles(servers(), Surroundings())] == found(servers("900")) == []


def test_the_sources_of_the_declared_servers():
    needed = sources(declare(development()).of_kind("StatefulSet")["consul"]["spec"]["template"]["spec"])
    assert {Source("Secret", "consul", "consul-key.pem"), Source("ConfigMap", "consul-addresses")} <= {*needed}
    assert not {"consul-hooks", "consul-formed"} & {each.name for each in needed}


@pytest.mark.parametrize(
    ("said", "refused"),
    [
        ('Error from server (Forbidden): error when creating "STDIN": pods "c" is forbidden: violates Pod', True),
        ('Error from server: error when creating "STDIN": admission webhook "a" denied the request: no', True),
        ('Error from server (InternalError): Internal error occurred: failed calling webhook "a": EOF', True),
        ('Error from server (Forbidden): pods is forbidden: User "u" cannot create resource "pods"', False),
        ('Error from server (BadRequest): admission webhook "a" does not support dry run', False),
        ("Unable to connect to the server: getting credentials: access denied", False),
    ],
)
def test_only_an_answer_of_admission_is_a_refusal(tmp_path, monkeypatch, said, refused):
    script = f"case \"$*\" in *create*) echo '{said}' >&2; exit 1 ;; esac; echo '{json.dumps({'items': []})}'"
    write_program(tmp_path, "kubectl", script)
    monkeypatch.setenv("PATH", str(tmp_path))
    around = read_surroundings(Kubectl(), servers(), servers())
    assert (bool(around.trial.refusal), "Not checked: admission policies" in around.unchecked) == (refused, not refused)
