"""Snapshots of what the component declares: one file a kind, and the identity of every resource.

A change of an identity replaces resources of existing stacks: give the resource an alias, and test that an update from
the last version replaces nothing. `pytest tests/unit --snapshot-update` updates the snapshots; review their diff.
"""

import hashlib

import pytest
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileAmberSnapshotExtension

from tests.support.graph import EVERYTHING, SNAPSHOTS, declare, development, production
from tests.support.own_ca import own_ca

ENVIRONMENTS = {
    "development": development(ingress_enabled=True, ingress_host="consul.localhost"),
    "production": production(**SNAPSHOTS),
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
    CertRequest ConfigMap ConsulCluster ConsulClusterOutputs Job LocallySignedCert Namespace NamespacePatch
    NetworkPolicy PersistentVolumeClaim PodDisruptionBudget PrivateKey RandomPassword Secret SecretPatch SelfSignedCert
    Service ServiceAccount Stash StatefulSet ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
"""
KINDS = {
    "development": f"{_COMMON} Ingress PersistentVolume RandomId".split(),
    "production": f"{_COMMON} CronJob".split(),
    "everything": f"""
        {_COMMON} ClusterRole ClusterRoleBinding CronJob Deployment Ingress MutatingAdmissionPolicy
        MutatingAdmissionPolicyBinding PersistentVolume PodMonitor PriorityClass PrometheusRule RandomId
        Role RoleBinding ServiceMonitor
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
    if isinstance(value, str) and (key in _CODE or key.endswith(".py")) and len(value) > _LONGEST_CODE:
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
