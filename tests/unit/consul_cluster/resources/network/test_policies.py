"""The connections that the NetworkPolicies allow."""

from typing import Any

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.network.policies import policy_specs
from tests.support.add_ons import added
from tests.support.graph import SNAPSHOTS, development, production

SHOP: dict[str, Any] = {"client_namespaces": ("shop",)}
MONITORING: dict[str, Any] = {"monitoring": "annotations", "monitoring_namespace": "monitoring"}
NODES: dict[str, Any] = {"node_addresses": ("10.0.0.0/16",)}
OUTSIDE: dict[str, Any] = {
    "server_addresses": ("10.1.0.1", "10.1.0.2", "10.1.0.3"),
    "outside_agents": {"vm-1": "10.1.0.5"},
}
ANYWHERE = ("anybody",)


def specs(settings: Settings) -> dict[str, Any]:
    return {
        name.removeprefix("consul-"): spec
        for name, spec in policy_specs(Naming("consul", "consul"), settings, added(settings)).items()
    }


def allowed_ingress(settings: Settings) -> set[str]:
    """Return the connections that the targets' policies allow, as `caller -> target port,…`."""
    policies = specs(settings)
    return {
        f"{peer_name(peer, policies)} -> {name} {port_numbers(rule)}"
        for name, spec in policies.items()
        for rule in spec["ingress"]
        for peer in rule.get("from_", [{}])
    }


def allowed_egress(settings: Settings) -> set[str]:
    """Return the connections that the callers' policies allow, as `caller -> target port,…`."""
    policies = specs(settings)
    return {
        f"{name} -> {peer_name(peer, policies)} {port_numbers(rule)}"
        for name, spec in policies.items()
        for rule in spec["egress"]
        for peer in rule.get("to", [{}])
    }


def allowed(settings: Settings) -> set[str]:
    return allowed_ingress(settings) | allowed_egress(settings)


def port_numbers(rule: dict[str, Any]) -> str:
    return ",".join(sorted({str(port["port"]) for port in rule["ports"]})) or "any"


def peer_name(peer: dict[str, Any], policies: dict[str, Any]) -> str:
    """Return the name of the policy that selects the same pods, or the peer's namespace or addresses."""
    if not peer:
        return "anybody"
    if "ip_block" in peer:
        return peer["ip_block"]["cidr"]
    if {"pod_selector", "namespace_selector"} <= peer.keys():
        labels = peer["pod_selector"]["match_labels"]
        role = "mesh" if labels == {"consul-cluster/mesh": "true"} else labels["app.kubernetes.io/component"]
        return f"{peer_name({'namespace_selector': peer['namespace_selector']}, policies)}/{role}"
    if peer == {"pod_selector": {}}:
        return "any pod"
    if "pod_selector" in peer:
        (name,) = (name for name, spec in policies.items() if spec["pod_selector"] == peer["pod_selector"])
        return name
    labels = peer["namespace_selector"].get("match_labels", {})
    return labels.get("kubernetes.io/metadata.name", "any namespace")


DNS = ("anybody",)
JOBS = ("preflight", "health", "acl")

DEFAULT = {
    "agents -> agents 8301",
    "agents -> servers 8300",
    "agents -> servers 8501",
    "preflight -> servers 8501",
    "preflight -> clients 8501",
    "acl -> servers 8501",
    "health -> servers 8300,8501,8503",
    "health -> clients 8501,8503",
    *(f"{caller} -> {dns} 53" for caller in ("agents", *JOBS) for dns in DNS),
}
"""The connections with the default settings."""

SNAPSHOT_JOBS = {
    "snapshot -> servers 8501",
    *(f"{job} -> {dns} 53" for job in ("snapshot", "snapshot-test") for dns in DNS),
}


def test_by_default_agents_and_jobs_call_only_each_other_and_dns() -> None:
    assert allowed(production()) == DEFAULT
    assert allowed(development()) == DEFAULT


CHANGES: dict[str, tuple[dict[str, Any], set[str]]] = {
    "OpenShift": ({"openshift": True}, {f"{caller} -> openshift-dns 5353" for caller in ("agents", *JOBS)}),
    "recursors": ({"recursors": ("10.1.2.3",)}, {"agents -> 10.1.2.3/32 53"}),
    "other projects": (SHOP, {"shop -> agents 8600", "shop -> clients 8501,8503", "clients -> shop any"}),
    "checks elsewhere": ({"check_addresses": ("10.1.0.0/24",)}, {"clients -> 10.1.0.0/24 any"}),
    "Kubernetes' DNS": ({"cluster_dns": "coredns"}, {"kube-system -> agents 8600"}),
    "the nodes' DNS": (
        NODES | {"cluster_dns": "manual"},
        {"kube-system -> agents 8600", "10.0.0.0/16 -> agents 8600"},
    ),
    "agents outside": (
        OUTSIDE,
        {"10.1.0.5/32 -> agents 8301", "agents -> 10.1.0.5/32 8301", "10.1.0.5/32 -> servers 8300"},
    ),
    "the official chart": (
        {"chart_namespace": "gateways"},
        {"gateways -> servers 8501,8503", "servers -> anybody 16443,443,6443,8443"},
    ),
    "peers": (
        {"peers": {"west": {"namespace": "west"}, "north": {"addresses": ["10.1.0.0/16"], "exports": ["web"]}}},
        {
            way
            for peer in ("west/server", "10.1.0.0/16")
            for way in (f"{peer} -> servers 8503", f"servers -> {peer} 8503")
        },
    ),
    "Prometheus": (MONITORING, {"monitoring -> servers 8501", "monitoring -> clients 8501"}),
    "nodes without an Ingress or Prometheus": (NODES, set()),
    "Prometheus in the host network": (
        MONITORING | NODES,
        {f"{caller} -> {target} 8501" for caller in ("monitoring", "10.0.0.0/16") for target in ("servers", "clients")},
    ),
    "metrics in the UI": (
        {"ui_metrics_url": "http://prometheus:9090/api"},
        {f"servers -> {peer} 9090" for peer in ANYWHERE},
    ),
    "metrics sinks, one of them a sidecar": (
        {"metrics_sinks": {"statsd": "statsd.metrics:8125", "dogstatsd": "127.0.0.1:8126"}},
        {f"agents -> {peer} 8125" for peer in ANYWHERE},
    ),
    "snapshots to a claim": ({"snapshot_schedule": "0 * * * *", "snapshot_claim": "backups"}, SNAPSHOT_JOBS),
    "snapshots to a bucket": (
        SNAPSHOTS,
        SNAPSHOT_JOBS | {f"{job} -> {peer} 443" for job in ("snapshot", "snapshot-test") for peer in ANYWHERE},
    ),
}


@pytest.mark.parametrize(("changes", "added"), CHANGES.values(), ids=CHANGES)
def test_a_setting_adds_only_its_connections(changes: dict[str, Any], added: set[str]) -> None:
    assert allowed(production(**changes)) == DEFAULT | added


def test_dns_addresses_limit_the_dns_servers() -> None:
    limited, servers = allowed(production(dns_addresses=("10.9.9.9", "fd00::a"))), ("10.9.9.9/32", "fd00::a/128")
    assert DEFAULT - limited == {f"{caller} -> anybody 53" for caller in ("agents", *JOBS)}
    assert limited - DEFAULT == {
        f"{caller} -> {dns} 53" for caller in ("agents", *JOBS) for dns in ("kube-system", "169.254.20.10/32", *servers)
    }


def test_only_with_logins_the_servers_reach_kubernetes() -> None:
    # By a rule without peers: with Cilium, 0.0.0.0/0 leaves out an API server on a node.
    api = {f"{caller} -> anybody 16443,443,6443,8443" for caller in ("servers", "logout")}
    logout = {"logout -> servers 8501", *(f"logout -> {dns} 53" for dns in DNS)}
    assert allowed(production(**SHOP, service_logins=("shop/web",))) == allowed(production(**SHOP)) | api | logout


@pytest.mark.parametrize(
    ("changes", "callers"),
    [
        ({}, {"anybody"}),
        ({"ingress_namespace": "traefik"}, {"traefik"}),
        (NODES, {"10.0.0.0/16"}),
        ({"ingress_namespace": "traefik", "ui_service_type": "NodePort"}, {"anybody"}),
    ],
)
def test_the_ingress_controller_reaches_the_servers(changes: dict[str, Any], callers: set[str]) -> None:
    settings = development(ingress_enabled=True, ingress_host="consul.localhost", **changes)
    assert allowed(settings) == DEFAULT | {f"{caller} -> servers 8501" for caller in callers}


def test_both_policies_allow_a_connection_between_two_roles() -> None:
    settings = production(**SHOP, **OUTSIDE, **MONITORING, **SNAPSHOTS)
    roles = set(specs(settings))

    def between_roles(connections: set[str]) -> set[str]:
        return {each for each in connections if {each.split()[0], each.split()[2]} <= roles}

    assert between_roles(allowed_ingress(settings)) == between_roles(allowed_egress(settings)) != set()


@pytest.mark.parametrize("changes", [changes for changes, _ in CHANGES.values()], ids=CHANGES)
def test_a_setting_moves_no_rule(changes: dict[str, Any]) -> None:
    """The preview of an update then shows only what the setting adds."""
    changed = specs(production(**changes))
    for name, spec in specs(production()).items():
        for rules, peers in (("ingress", "from_"), ("egress", "to")):
            for before, after in zip(spec[rules], changed[name][rules][: len(spec[rules])], strict=True):
                assert after["ports"] == before["ports"]
                assert after.get(peers, [])[: len(before.get(peers, [{}]))] == before.get(peers, [])


@pytest.mark.parametrize(
    ("where", "callers"), [({"namespace": "west"}, "any namespace"), ({"addresses": ["10.1.0.0/16"]}, "10.1.0.0/16")]
)
def test_the_gateway_and_the_watch_have_only_their_connections(where: dict[str, Any], callers: str) -> None:
    mesh = SHOP | {"mesh_namespaces": ("shop",), "register_pods": True}
    without = development(**mesh, peers={"west": where})
    watched = {"image": "hashicorp/consul:1.22.7", "peer_silence_seconds": 60}
    exporting = development(**mesh, **watched, peers={"west": where | {"exports": ["web"]}})
    assert allowed(exporting) - allowed(without) == {
        f"{callers} -> mesh-gateway 20000",
        "mesh-gateway -> clients 8501",
        "mesh-gateway -> servers 8503",
        "mesh-gateway -> shop 20000",
        "peer-watch -> servers 8501",
        *(f"{caller} -> {dns} 53" for caller in ("mesh-gateway", "peer-watch") for dns in DNS),
    }


def test_the_mesh_opens_only_its_own_connections() -> None:
    registering = SHOP | {"register_pods": True}
    assert allowed(development(**registering, mesh_namespaces=("shop",))) - allowed(development(**registering)) == {
        "shop/mesh -> servers 8503",
        "mesh-sync -> servers 8501",
        "mesh-sync -> anybody 16443,443,6443,8443",
        "mesh-sync -> shop/mesh 20001",
        "isolation -> servers 8501",
        "isolation -> any pod 8301",
        *(f"{caller} -> {dns} 53" for caller in ("mesh-sync", "sync-image", "isolation") for dns in DNS),
    }


def test_gateways_and_the_sync_have_only_their_connections() -> None:
    mesh = SHOP | {"mesh_namespaces": ("shop",), "register_pods": True}
    external = {"db": ["10.1.0.5:5432"], "billing": ["billing.example.com:443"], "unlinked": ["10.1.0.6:80"]}
    door = {"door": {"listeners": [{"port": 5432, "service": "db"}]}}
    gated = development(**mesh, external_services=external, api_gateways=door, terminating_gateway=["db", "billing"])
    gateways = ("door-gateway", "terminating-gateway")
    assert allowed(gated) - allowed(development(**mesh)) == {
        "anybody -> door-gateway 5432",
        "door-gateway -> shop 20000",
        *(f"{caller} -> terminating-gateway 20000" for caller in ("door-gateway", "shop")),
        "terminating-gateway -> 10.1.0.5/32 5432",
        "terminating-gateway -> anybody 443",
        *(f"{gateway} -> clients 8501" for gateway in gateways),
        *(f"{gateway} -> servers 8503" for gateway in gateways),
        "sync -> servers 8501",
        *(f"{caller} -> {dns} 53" for caller in (*gateways, "sync") for dns in DNS),
    }
