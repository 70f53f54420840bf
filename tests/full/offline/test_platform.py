"""The project examples/platform, without a cluster."""

from pathlib import Path

from tests.support.manifests import previewed
from tests.support.stack import PROJECT_DIR, Stack


def test_a_transform_changes_the_pods(tmp_path: Path) -> None:
    stack = Stack(tmp_path, project=PROJECT_DIR / "examples" / "platform")
    stack.configure({})
    pods = {
        manifest["metadata"]["name"]: manifest["spec"]["template"]["spec"]
        for manifest in previewed(stack)
        if manifest["kind"] == "StatefulSet"
    }
    assert pods.keys() == {"consul", "consul-client"}
    assert {pod["schedulerName"] for pod in pods.values()} == {"company-scheduler"}
