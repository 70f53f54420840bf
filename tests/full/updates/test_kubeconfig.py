"""A new kubeconfig for the same Kubernetes replaces nothing, and one for another Kubernetes is refused."""

import base64
import json

import yaml

from tests.support.api_server import api_server
from tests.support.consul import Consul
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tests.support.ways import automated, project_with

SETTINGS = {key: E2E_DEVELOPMENT[key] for key in ("environment", "image")}
SETTINGS |= {"storageNodes": ["node-1"], "serverReplicas": 1, "clientReplicas": 0}


def use(stack, kubeconfig, certificates=1):
    """Give the provider a kubeconfig whose CA bundle has so many certificates."""
    config = json.loads(Consul(kubeconfig, "").kubectl("config", "view", "--raw", "--flatten", "--output=json"))
    entry = config["clusters"][0]["cluster"]
    if bundle := base64.b64decode(entry.get("certificate-authority-data", "")):
        entry["certificate-authority-data"] = base64.b64encode(bundle * certificates).decode()
    stack.pulumi("config", "set", "--secret", "kubernetes:kubeconfig", stdin=json.dumps(config))


def without_identifier(project):
    """Make the project one of a user's own, or of an earlier version."""
    settings = yaml.safe_load((project / "Pulumi.yaml").read_text())
    del settings["config"]["kubernetes:clusterIdentifier"]
    (project / "Pulumi.yaml").write_text(yaml.safe_dump(settings))
    return project


def test_only_the_same_kubernetes_is_accepted(cluster, tmp_path):
    stack = Stack(tmp_path / "stack", kubeconfig=cluster.kubeconfig, project=project_with(tmp_path / "project"))
    stack.configure(SETTINGS | {"namespace": "rotated"})
    consul = Consul(cluster.kubeconfig, "rotated")
    use(stack, cluster.kubeconfig)
    stack.up()
    before = consul.uids(), consul.lasting_objects()
    for certificates in (2, 1):
        use(stack, cluster.kubeconfig, certificates)
        assert "replace" not in stack.pulumi("up", "--yes").stdout
    with api_server(tmp_path) as other:
        Consul(other.kubeconfig, "").kubectl("create", "namespace", "rotated")
        use(stack, other.kubeconfig)
        for _ in range(2):
            assert "This Kubernetes has none of the objects of the cluster" in stack.refused()
        assert "This Kubernetes has none of the objects" in automated(stack, "preview").stdout
        assert Consul(other.kubeconfig, "rotated").objects("secrets,services") == []
    use(stack, cluster.kubeconfig)
    stack.up()
    assert (consul.uids(), consul.lasting_objects()) == before
    stack.pulumi("destroy", "--yes", "--skip-preview")


def test_a_provider_without_an_identifier_is_refused_with_a_way_out(cluster, tmp_path):
    project = without_identifier(project_with(tmp_path / "project"))
    stack = Stack(tmp_path / "stack", kubeconfig=cluster.kubeconfig, project=project)
    consul = Consul(cluster.kubeconfig, "plain")
    stack.configure(SETTINGS | {"namespace": consul.namespace})
    use(stack, cluster.kubeconfig)
    stack.up()
    before = consul.uids(), consul.lasting_objects()
    use(stack, cluster.kubeconfig, 2)
    assert "Set kubernetes:clusterIdentifier" in " ".join(stack.preview(check=False).split())
    # The steps of docs/how-to/pipelines.md, Change the kubeconfig.
    stack.pulumi("config", "set", "kubernetes:clusterIdentifier", "consul")
    assert "Set kubernetes:clusterIdentifier" in stack.refused()
    stack.pulumi("up", "--yes")
    use(stack, cluster.kubeconfig, 3)
    stack.pulumi("up", "--yes")
    stack.preview("--expect-no-changes")
    assert (consul.uids(), consul.lasting_objects()) == before
    stack.pulumi("destroy", "--yes", "--skip-preview")
