"""The schemas of the oldest supported Kubernetes know each field of a stack with many settings."""

from tests.gate.admission.test_6_settings import MARKED
from tests.support.checkers import kubeconform
from tests.support.manifests import previewed
from tests.support.stack import Stack


def test_the_oldest_kubernetes_knows_every_field(tmp_path):
    stack = Stack(tmp_path)
    # The lock needs Kubernetes 1.30, and an update on an older one leaves it out.
    stack.configure(MARKED | {"lockEnabled": False})
    # The Secrets of a preview lack their data.
    manifests = [manifest for manifest in previewed(stack) if manifest["kind"] not in ("Secret", "SecretPatch")]
    assert "StatefulSet" in {manifest["kind"] for manifest in manifests}
    assert kubeconform(manifests, "kubernetes-oldest-schemas") == []
