"""Snapshots of one stack with every feature, of what production changes, and of the identity of every resource.

A change of an identity replaces resources of existing stacks: give the resource an alias, and test that an update from
the last version replaces nothing. `pytest tests/unit --snapshot-update` updates the snapshots; review their diff.
"""

import difflib
import hashlib

import pytest
import yaml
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

KINDS = """
    CertRequest ClusterRole ClusterRoleBinding ConfigMap ConsulCluster ConsulClusterOutputs CronJob Deployment Ingress
    Job LocallySignedCert MutatingAdmissionPolicy MutatingAdmissionPolicyBinding Namespace NamespacePatch NetworkPolicy
    PersistentVolume PersistentVolumeClaim PodDisruptionBudget PodMonitor PriorityClass PrivateKey PrometheusRule
    RandomId RandomPassword Role RoleBinding Secret SecretPatch SelfSignedCert Service ServiceAccount ServiceMonitor
    Stash StatefulSet ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
""".split()  # noqa: SIM905 - a list would take 37 lines
# Only the stack `alternatives` has these kinds. It also has Certificates, whose fields test_own_ca.py compares.
OTHER_KINDS = ["CertificateRequest", "ConfigMapPatch", "DaemonSet"]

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
    monkeypatch.setattr("consul_cluster.resources.trust.cert_manager.trial_problem", lambda *_: "")


def readable(value, key=""):
    """Return inputs with a hash in the place of each program and each long CEL expression."""
    if isinstance(value, dict):
        return {name: readable(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return [readable(each, key) for each in value]
    if isinstance(value, str) and (key in _CODE or key.endswith(".py")) and len(value) > _LONGEST_CODE:
        return f"<{len(value)} characters, SHA-256 {hashlib.sha256(value.encode()).hexdigest()[:12]}>"
    return value


@pytest.mark.parametrize(
    ("stack", "kind"), [*(("everything", kind) for kind in KINDS), *(("alternatives", kind) for kind in OTHER_KINDS)]
)
def test_inputs(stack: str, kind: str, snapshot: SnapshotAssertion) -> None:
    resources = declare(STACKS[stack]).of_kind(kind)
    assert resources
    assert readable(resources) == snapshot


def test_every_kind_has_a_snapshot() -> None:
    declared = {name.split()[0] for settings in STACKS.values() for name in declare(settings).inputs}
    assert declared == {*KINDS, *OTHER_KINDS, "Certificate"}


def test_what_production_changes(snapshot: SnapshotAssertion) -> None:
    """Compare a diff of each resource's inputs, from development on storage nodes to production on a StorageClass."""
    # The sizes of production would be in every pod.
    same = SNAPSHOTS | {name: getattr(development(), name) for name in ("server_resources", "client_resources")}
    before, after = (readable(declare(settings(**same)).inputs) for settings in (development, production))
    changes = dict.fromkeys(before.keys() - after.keys(), "removed")
    for name, inputs in after.items():
        old, new = (yaml.safe_dump(each, width=1000).splitlines() for each in (before.get(name, {}), inputs))
        # Without the header and the line numbers, which other changes would move.
        lines = ["..." if line.startswith("@@") else line for line in difflib.unified_diff(old, new, n=2)][3:]
        if lines:
            changes[name] = "\n".join(lines)
    assert changes == snapshot


@pytest.mark.parametrize("stack", STACKS)
def test_identities(stack: str, snapshot: SnapshotAssertion) -> None:
    """Compare the URN of each resource, which has its type and name, and its parent's URN."""
    assert sorted(declare(STACKS[stack]).identities) == snapshot
