"""Who may call the pods of the mesh, and at which ports."""

from typing import Any

from consul_cluster import mesh_sidecar
from consul_cluster.addons.mesh.mesh_objects import mesh_policy, open_ports_policy
from consul_cluster.basics.naming import Naming
from tests.support.add_ons import added
from tests.support.graph import declare, development

MESH = {"client_namespaces": ("shop", "bank"), "register_pods": True, "mesh_namespaces": ("shop",)}


def callers(**settings: Any) -> dict[int, list[str]]:
    """Return the namespaces and the networks that may call each port with a number."""
    spec = mesh_policy(Naming("consul", "home"), development(**MESH, **settings))
    return {
        port["port"]: [
            peer["ip_block"]["cidr"]
            if "ip_block" in peer
            else "".join(peer["namespace_selector"]["match_labels"].values())
            for peer in rule["from_"]
        ]
        for rule in spec["ingress"]
        for port in rule["ports"]
        if isinstance(port["port"], int)
    }


def test_a_pod_serves_until_its_callers_have_reconnected() -> None:
    sidecar = mesh_sidecar(namespace="consul", image="consul", envoy_reconnect_seconds=20)
    assert '{"base_interval":"20s","max_interval":"20s"}' in sidecar.init_containers[0]["command"][-1]
    assert sidecar.lifecycle == {"pre_stop": {"sleep": {"seconds": 26}}}


def test_only_envoys_ports_and_the_named_ones_are_open() -> None:
    (opened,) = open_ports_policy()["ingress"]
    assert [each["port"] for each in opened["ports"]] == [*(f"consul-open-{index}" for index in range(8)), 9]
    assert callers(node_addresses=("10.0.0.0/24",)) == {20000: ["shop", "bank"], 20001: ["home"]}


def test_no_rule_has_only_named_ports_and_none_with_names_selects_a_closed_pod() -> None:
    declared = declare(development(**MESH))
    named = []
    for name, policy in declared.of_kind("NetworkPolicy").items():
        for rule in (*policy["spec"].get("ingress", ()), *policy["spec"].get("egress", ())):
            kinds = {isinstance(port["port"], str) for port in rule["ports"]}
            assert kinds != {True}
            named += [name] if True in kinds else []
    assert named == ["consul-mesh-shop.open-ports"]
    selector = declared.inputs[f"NetworkPolicy {named[0]}"]["spec"]["podSelector"]
    assert selector == {"matchLabels": {"consul-cluster/mesh": "true", "consul-cluster/ports": "open"}}
    for open_ports, label in ((False, "closed"), (True, "open")):
        assert mesh_sidecar(namespace="a", image="b", open_ports=open_ports).labels["consul-cluster/ports"] == label


def test_of_the_clusters_pods_only_the_mesh_sync_reads_the_status() -> None:
    naming = Naming("consul", "home")
    _, status = mesh_policy(naming, development(**MESH))["ingress"]
    selected = [peer["pod_selector"]["match_labels"] for peer in status["from_"]]
    assert selected == [naming.workload_labels("consul-mesh-sync")]


def test_gateways_may_call_and_prometheus_may_read() -> None:
    found = callers(chart_namespace="gateways", monitoring_namespace="metrics", node_addresses=("10.0.0.0/24",))
    assert found == {20000: ["shop", "bank", "gateways"], 20001: ["home", "metrics", "10.0.0.0/24"]}


def test_the_stack_creates_a_namespace_of_the_mesh_only_if_it_may() -> None:
    assert declare(development(**MESH)).inputs["Namespace consul-mesh-shop"]["metadata"] == {"name": "shop"}
    declared = declare(development(**MESH, create_namespace=False))
    assert declared.of_kind("Namespace") == {}
    assert declared.inputs["NetworkPolicy consul-mesh-shop"]["metadata"]["namespace"] == "shop"


def test_the_rules_sync_reads_config_maps_only_in_the_mesh():
    declared = declare(development(**MESH, team_rules=True))
    roles = {name: each for name, each in declared.inputs.items() if "Role consul-rules-sync" in name}
    assert {name: role["metadata"]["namespace"] for name, role in roles.items()} == {
        "Role consul-rules-sync-shop": "shop"
    }


def test_xds_load_balancing_is_off_with_a_mesh_if_consul_knows_the_key() -> None:
    def defaults(version, *mesh):
        pods = {"client_namespaces": ("shop",), "register_pods": True, "mesh_namespaces": mesh}
        return added(development(image=f"hashicorp/consul:{version}", **pods)).server_defaults

    assert defaults("1.21.1", "shop") == {"performance": {"enable_xds_load_balancing": False}}
    assert defaults("1.21.0", "shop") == defaults("1.21.1") == {}
