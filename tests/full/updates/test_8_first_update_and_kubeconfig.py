"""A stack in a user's own project: its first update is corrected, and its kubeconfig changes."""

import base64
import json

import pytest
import yaml

from tests.support.api_server import api_server
from tests.support.consul import Consul, wait_for
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tests.support.ways import automated, project_with

SETTINGS = {key: E2E_DEVELOPMENT[key] for key in ("environment", "image")}
SETTINGS |= {"namespace": "first", "storageNodes": ["node-1"], "serverReplicas": 1, "clientReplicas": 0}
WRONG = {"namespace": "wrong", "storageClass": "fasst", "storageNodes": []}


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


@pytest.fixture(scope="module")
def stack(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("first")
    project = without_identifier(project_with(folder / "project"))
    return Stack(folder / "stack", kubeconfig=cluster.kubeconfig, project=project)


@pytest.fixture
def consul(cluster):
    return Consul(cluster.kubeconfig, SETTINGS["namespace"])


def test_settings_of_a_first_update_can_be_corrected(cluster, stack, consul):
    metadata = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fasst"}}
    cluster.kubectl.apply([metadata | {"provisioner": "example.com/dead"}])
    stack.configure(SETTINGS | WRONG)
    use(stack, cluster.kubeconfig)
    wrong = Consul(cluster.kubeconfig, WRONG["namespace"])
    with stack.updating():
        wait_for("the server's pod", lambda: wrong.agents("server"), 240)
    assert [claim["status"]["phase"] for claim in wrong.objects("persistentvolumeclaims")] == ["Pending"]

    stack.configure(SETTINGS)
    use(stack, cluster.kubeconfig)
    assert "starts over" in stack.pulumi("up", "--yes").stdout
    assert consul.alive() == {"consul-0"}
    # The cluster was healthy now, and its next update restarts no agent.
    agents = consul.uids()
    assert "starts over" not in stack.up()
    assert consul.uids() == agents


def test_a_provider_without_an_identifier_is_refused_with_a_way_out(cluster, stack, consul):
    before = consul.uids(), consul.lasting_objects()
    use(stack, cluster.kubeconfig, 2)
    assert "Set kubernetes:clusterIdentifier" in " ".join(stack.preview(check=False).split())
    # The steps of docs/how-to/pipelines.md, Change the kubeconfig.
    stack.pulumi("config", "set", "kubernetes:clusterIdentifier", "consul")
    assert "Set kubernetes:clusterIdentifier" in stack.refused()
    stack.pulumi("up", "--yes")
    use(stack, cluster.kubeconfig, 3)
    assert "replace" not in stack.pulumi("up", "--yes").stdout
    assert (consul.uids(), consul.lasting_objects()) == before


def test_only_the_same_kubernetes_is_accepted(cluster, stack, consul, tmp_path):
    before = consul.uids(), consul.lasting_objects()
    with api_server(tmp_path) as other:
        there = Consul(other.kubeconfig, consul.namespace)
        there.kubectl("create", "namespace", there.namespace)
        use(stack, other.kubeconfig)
        for _ in range(2):
            assert "This Kubernetes has none of the objects" in stack.refused()
        assert "This Kubernetes has none of the objects" in automated(stack, "preview").stdout
        assert there.objects("secrets,services") == []
    use(stack, cluster.kubeconfig)
    stack.up()
    assert (consul.uids(), consul.lasting_objects()) == before
