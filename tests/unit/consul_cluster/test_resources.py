"""Snapshots of what the component declares: one file a kind, and the identity of every resource.

A change of an identity replaces resources of existing stacks: give the resource an alias, and test that an update from
the last version replaces nothing. `pytest tests/unit --snapshot-update` updates the snapshots; review their diff.
"""

import hashlib

import pytest
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileAmberSnapshotExtension

from tests.support.graph import SNAPSHOTS, declare, development, production
from tests.support.own_ca import own_ca

ENVIRONMENTS = {
    "development": development(ingress_enabled=True, ingress_host="consul.localhost"),
    "production": production(**SNAPSHOTS),
}

COLLECTOR = '{"name": "collector", "socket_address": {"port_value": 4317}}'

# Every feature that declares or changes a resource.
EVERYTHING = {
    **SNAPSHOTS,
    "peers": {"west": {"addresses": ["198.51.100.0/24"], "exports": ["web"]}},
    "peer_silence_seconds": 60,
    "ingress_enabled": True,
    "ingress_host": "consul.localhost",
    "client_namespaces": ["shop"],
    "mesh_namespaces": ["shop"],
    "chart_namespace": "chart",
    "register_pods": True,
    "register_services": True,
    "external_services": {"billing": ["192.0.2.1:443"]},
    "service_tokens": ["db"],
    "service_logins": ["shop/web"],
    "access_tokens": {"vault": {"keys": {"vault/": "write"}}},
    "intentions": {"db": ["web"]},
    "team_rules": True,
    "mesh_access_logs": True,
    "config_entries": [
        {"Kind": "proxy-defaults", "Config": {"envoy_extra_static_clusters_json": COLLECTOR}},
        {"Kind": "service-defaults", "Name": "shop", "Protocol": "http"},
    ],
    "metrics_sinks": {"statsd": "statsd.metrics:8125"},
    "ui_metrics_url": "http://prometheus.watching:9090",
    "check_addresses": ["192.0.2.128/25"],
    "node_addresses": ["10.0.0.0/16"],
    "failover": {"db": ["west"]},
    "api_gateways": {
        "door": {"listeners": [{"port": 80, "routes": [{"service": "shop"}]}, {"port": 81, "service": "web"}]}
    },
    "terminating_gateway": {"billing": {}},
    "mesh_gateway_address": "192.0.2.2",
    "server_addresses": ["192.0.2.10", "192.0.2.11", "192.0.2.12"],
    "outside_agents": {"vm": "192.0.2.20"},
    "cluster_dns": "coredns",
    "monitoring": "operator",
    "monitoring_namespace": "watching",
    "priority": 1000,
}
# The features that take the place of one in EVERYTHING.
ALTERNATIVES = {
    "ca_certificates": {"1": own_ca().chain},
    "ca_issuers": {"1": "consul-ca"},
    "client_kind": "DaemonSet",
    "cluster_dns": "coredns-custom",
    "monitoring": "annotations",
    "monitoring_namespace": "watching",
}
STACKS = ENVIRONMENTS | {"everything": development(**EVERYTHING), "alternatives": development(**ALTERNATIVES)}

_COMMON = """
    CertRequest ConfigMap ConsulCluster ConsulClusterOutputs Job LocallySignedCert Namespace NetworkPolicy
    PersistentVolumeClaim PodDisruptionBudget PrivateKey RandomPassword Secret SecretPatch SelfSignedCert Service
    ServiceAccount Stash StatefulSet
"""
KINDS = {
    "development": f"{_COMMON} Ingress PersistentVolume RandomId".split(),
    "production": f"{_COMMON} CronJob".split(),
    "everything": f"""
        {_COMMON} ClusterRole ClusterRoleBinding CronJob Deployment Ingress MutatingAdmissionPolicy
        MutatingAdmissionPolicyBinding PersistentVolume PodMonitor PriorityClass PrometheusRule RandomId
        Role RoleBinding ServiceMonitor ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
    """.split(),
    # Its other kinds are in the stacks above, or have the fingerprint of a CA that is new in each run.
    "alternatives": ["Certificate", "CertificateRequest", "ConfigMapPatch", "DaemonSet"],
}

# The keys whose long values are programs, CEL expressions or generated JSON.
_CODE = {"command", "expression", "messageExpression", "patch", "mesh-patch", "consul-consul-dashboard.json"}
_CODE |= {"client-start.catalog", "server-stop.mesh"}
_LONGEST_CODE = 120


@pytest.fixture
def snapshot(snapshot: SnapshotAssertion) -> SnapshotAssertion:
    """Return a snapshot fixture with one file for each snapshot."""
    return snapshot.use_extension(SingleFileAmberSnapshotExtension)


@pytest.fixture(autouse=True)
def _accepted_issuer(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip the check of the issuer's certificate: the mock issuer returns no real one."""
    monkeypatch.setattr("consul_cluster.trust.cert_manager.trial_problem", lambda *_: "")


def readable(value, key=""):
    """Return inputs with a hash in the place of each program and each long CEL expression."""
    if isinstance(value, dict):
        return {name: readable(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return [readable(each, key) for each in value]
    if isinstance(value, str) and key in _CODE and len(value) > _LONGEST_CODE:
        return f"<{len(value)} characters, SHA-256 {hashlib.sha256(value.encode()).hexdigest()[:12]}>"
    return value


@pytest.mark.parametrize(("stack", "kind"), [(stack, kind) for stack, kinds in KINDS.items() for kind in kinds])
def test_inputs(stack: str, kind: str, snapshot: SnapshotAssertion) -> None:
    resources = declare(STACKS[stack]).of_kind(kind)
    assert resources
    assert readable(resources) == snapshot


@pytest.mark.parametrize("stack", STACKS)
def test_every_kind_has_a_snapshot(stack: str) -> None:
    others = KINDS["everything"] if stack == "alternatives" else []
    assert {name.split()[0] for name in declare(STACKS[stack]).inputs} - {*KINDS[stack], *others} == set()


@pytest.mark.parametrize("stack", STACKS)
def test_identities(stack: str, snapshot: SnapshotAssertion) -> None:
    """Compare the URN of each resource, which has its type and name, and its parent's URN."""
    assert sorted(declare(STACKS[stack]).identities) == snapshot
