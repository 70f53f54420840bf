"""Snapshots of what the component declares: one file a kind, and the identity of every resource.

A change of an identity replaces resources of existing stacks: give the resource an alias, and test that an update from
the last version replaces nothing. `pytest tests/unit --snapshot-update` updates the snapshots; review their diff.
"""

import pytest
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileAmberSnapshotExtension

from consul_cluster.settings import Settings
from tests.support.graph import SNAPSHOTS, declare, development, production
from tests.support.own_ca import own_ca

ENVIRONMENTS = {
    "development": development(ingress_enabled=True, ingress_host="consul.localhost"),
    "production": production(**SNAPSHOTS),
}
KINDS = [
    *("ConsulCluster", "ConsulClusterOutputs"),
    *("ConfigMap", "CronJob", "Ingress", "Job", "Namespace", "NetworkPolicy", "PersistentVolume"),
    *(
        "PersistentVolumeClaim",
        "PodDisruptionBudget",
        "Secret",
        "SecretPatch",
        "Service",
        "ServiceAccount",
        "StatefulSet",
        "Stash",
    ),
    *("CertRequest", "LocallySignedCert", "PrivateKey", "SelfSignedCert", "RandomId", "RandomPassword"),
]


# Every feature that declares a resource.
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
    "failover": {"db": ["west"]},
    "api_gateways": {"door": {"listeners": [{"port": 80, "service": "web"}]}},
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


@pytest.fixture
def snapshot(snapshot: SnapshotAssertion) -> SnapshotAssertion:
    """Return a snapshot fixture with one file for each snapshot."""
    return snapshot.use_extension(SingleFileAmberSnapshotExtension)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("environment", ENVIRONMENTS)
def test_inputs(environment: str, kind: str, snapshot: SnapshotAssertion) -> None:
    assert declare(ENVIRONMENTS[environment]).of_kind(kind) == snapshot


@pytest.mark.parametrize("settings", ENVIRONMENTS.values(), ids=ENVIRONMENTS)
def test_every_kind_has_a_snapshot(settings: Settings) -> None:
    assert {name.split()[0] for name in declare(settings).inputs} <= set(KINDS)


@pytest.mark.parametrize("environment", STACKS)
def test_identities(environment: str, snapshot: SnapshotAssertion, monkeypatch: pytest.MonkeyPatch) -> None:
    """Compare the URN of each resource, which has its type and name, and its parent's URN."""
    # The mock issuer returns no real certificate.
    monkeypatch.setattr("consul_cluster.trust.cert_manager.trial_problem", lambda *_: "")
    assert sorted(declare(STACKS[environment]).identities) == snapshot
