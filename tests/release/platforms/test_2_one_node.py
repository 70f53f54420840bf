"""One node with another name, a default StorageClass, and no ingress controller. The tests share one stack dev."""

import json
import re
import ssl
import subprocess
from contextlib import contextmanager
from urllib.request import urlopen

import pytest

from tests.support.clones import cloned
from tests.support.consul import Consul
from tests.support.local_kubernetes import local_kubernetes
from tests.support.pods import IDLE, pod, running
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster.addons import INGRESS_CLASS, INGRESS_NAMESPACE

DEFAULT = "storageclass.kubernetes.io/is-default-class"
SMALL = {"environment": "development", "serverReplicas": 1, "clientReplicas": 0}

# A class whose provisioner does not run.
DEAD = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "dead"},
    "provisioner": "example.com/dead",
    "volumeBindingMode": "WaitForFirstConsumer",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with local_kubernetes("one", tmp_path_factory.mktemp("devcluster"), nodes=1, node_prefix="worker") as cluster:
        cluster.add_provisioner()
        cluster.kubectl.apply([DEAD])
        cluster.kubectl.run("annotate", "storageclass", "standard", f"{DEFAULT}=true")
        cluster.kubectl.run("label", "node", "worker-1", "consul-cluster/local-disk-")
        cluster.kubectl.run("delete", f"ingressclass/{INGRESS_CLASS}", f"namespace/{INGRESS_NAMESPACE}")
        yield cluster


@pytest.fixture(scope="module")
def first(cluster, tmp_path_factory):
    """Return a new clone without Python packages, and what its first update has printed."""
    clone = cloned(tmp_path_factory.mktemp("user"), cluster.kubeconfig, installed=False)
    clone.pulumi("stack", "init")
    return clone, clone.pulumi("up", "--yes")


@pytest.fixture
def clone(first):
    return first[0]


@pytest.fixture
def other(cluster, tmp_path):
    """Return a second stack with one server."""
    stack = Stack(tmp_path, kubeconfig=cluster.kubeconfig)
    stack.configure(SMALL | {"namespace": tmp_path.name.replace("_", "-").lower()})
    return stack


@contextmanager
def default_class(cluster, name):
    """Make another StorageClass the default."""

    def mark(chosen):
        for each in ("standard", "dead"):
            cluster.kubectl.run("annotate", "--overwrite", "storageclass", each, f"{DEFAULT}={each == chosen}".lower())

    mark(name)
    try:
        yield
    finally:
        mark("standard")


def test_a_new_clone_needs_only_pulumi_up(first):
    clone, said = first
    assert len(clone.consul().alive()) == 6
    assert "The servers' volumes: the StorageClass standard." in said
    assert "no such IngressClass" not in said
    assert [line.split(":")[0] for line in clone.changed_lines()] == ["+encryptionsalt"]


def test_the_printed_command_leads_to_the_ui(first):
    clone, said = first
    assert clone.consul().objects("ingresses") == []
    assert "does not route to the web UI" not in said
    url, command = re.search(r"The web UI: (\S+), while this command runs: (kubectl .*? 8501)", said).groups()
    trust = ssl.create_default_context(cadata=clone.consul().secret("consul")["ca.pem"])
    with subprocess.Popen(command.split(), env=clone.environment, stdout=subprocess.PIPE, text=True) as forward:
        try:
            assert "Forwarding" in forward.stdout.readline()
            assert urlopen(f"{url}/v1/status/leader", context=trust, timeout=10).read().endswith(b':8300"')  # noqa: S310
        finally:
            forward.terminate()


def test_the_project_may_have_another_name(cluster, tmp_path):
    clone = cloned(tmp_path, cluster.kubeconfig)
    project = clone.folder / "Pulumi.yaml"
    project.write_text(project.read_text().replace("name: consul-cluster", "name: my-consul", 1))
    clone.pulumi("stack", "init")
    clone.pulumi("config", "set", "namespace", "renamed")
    clone.pulumi("config", "set", "ingressHost", "renamed.example")
    said = clone.pulumi("preview")
    assert "https://renamed.example:18443" in said
    assert "cannot remove or reset environment, ingressEnabled, ingressPort, ingressClass, ingressNamespace" in said


def test_an_update_gives_the_ui_a_load_balancer_and_ignores_another_default_class(cluster, clone):
    consul, outside = clone.consul(), Consul(cluster.kubeconfig, "default")
    clone.pulumi("config", "set", "uiServiceType", "LoadBalancer")
    with default_class(cluster, "dead"):
        said = clone.pulumi("up", "--yes", "--skip-preview")
    assert "the StorageClass standard" in said
    assert "The web UI has a LoadBalancer" in said
    (service,) = consul.objects("services", "--field-selector=metadata.name=consul-ui")
    assert service["spec"]["type"] == "LoadBalancer"
    url = f"https://{cluster.fleet.nodes[0].address}:{service['spec']['ports'][0]['nodePort']}/v1/status/leader"
    with running(outside, pod("visitor", IDLE)):
        assert ":8300" in outside.run("visitor", "curl", "-sS", "--insecure", "--max-time", "10", url)
    # From outside the cluster.
    ask = 'echo | busybox nc -w 5 "$0" "$1"'
    cluster.fleet.control_plane.run(["sh", "-c", ask, *url.split("/")[2].split(":")])


def test_what_the_cluster_lacks_is_refused_before_anything_changes(other):
    lacking = {"storageClass": "gp3", "monitoring": "operator", "monitoringNamespace": "a", "zoneSpread": "required"}
    other.configure(other.settings | lacking)
    said = other.refused()
    for reason in ("no such StorageClass; it has dead, standard", "has no ServiceMonitor", "have no label topology"):
        assert reason in said
    assert not [urn for urn in other.urns() if "ConsulCluster" in urn]


def test_volumes_that_were_created_by_hand_need_no_class(cluster, other):
    spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/mnt/own"}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "own"}}
    cluster.kubectl.apply([volume | {"spec": spec | {"storageClassName": "by-hand"}}])
    other.configure(other.settings | {"storageClass": "by-hand"})
    assert "no such StorageClass" not in other.preview()


def test_a_user_who_may_not_ask_gets_the_default_class_and_keeps_it(cluster, other):
    namespace = Consul(cluster.kubeconfig, other.settings["namespace"])
    namespace.kubectl("create", "namespace", namespace.namespace)
    namespace.kubectl("create", "rolebinding", "team", "--clusterrole=cluster-admin", "--user=team")
    config = json.loads(namespace.kubectl("config", "view", "--raw", "--output=json"))
    config["users"][0]["user"]["as"] = "team"
    (other.folder / "kubeconfig").write_text(json.dumps(config))
    other.environment["KUBECONFIG"] = str(other.folder / "kubeconfig")
    # This user cannot read the nodes, whose labels name the image that the local Kubernetes has.
    other.configure(other.settings | {"createNamespace": False, "image": toolchain.CONSUL_IMAGE})
    said = other.up()
    assert "Not checked: nodes, StorageClasses. The reason: kubectl failed: Error from server (Forbidden)" in said
    assert "The servers' volumes: the default StorageClass." in said

    before = namespace.uids(), namespace.lasting_objects()
    other.configure(other.settings | {"serverReplicas": 3})
    with default_class(cluster, "dead"):
        other.up()
    assert [claim["spec"]["storageClassName"] for claim in namespace.objects("pvc")] == ["standard"] * 3
    assert namespace.uids()["consul-0"] == before[0]["consul-0"]
    assert namespace.lasting_objects() >= before[1]
    other.pulumi("destroy", "--yes", "--skip-preview")
