"""Consul's names resolve in every pod, and a destroy leaves Kubernetes' DNS as it was."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAME = "consul.service.consul"
SETTINGS: dict[str, Any] = {
    "environment": "development",
    "namespace": "names",
    "storageNodes": E2E_DEVELOPMENT["storageNodes"],
    "serverReplicas": 1,
    "clientReplicas": 1,
}
OF_OTHERS = '# "Somebody\'s" own: 100% \\ <a> & ü\nexample.test:53 {\n\terrors\n}'


@pytest.fixture(scope="module")
def system(cluster: LocalKubernetes) -> Consul:
    return Consul(cluster.kubeconfig, "kube-system")


@pytest.fixture
def names(cluster: LocalKubernetes, system: Consul, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack without resources. At the end, destroy it and restore the Corefile."""
    stack, original = Stack(tmp_path_factory.mktemp("names"), kubeconfig=cluster.kubeconfig), corefile(system)
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")
    write_corefile(system, original)


@pytest.fixture(scope="module")
def anybody(cluster: LocalKubernetes) -> Iterator[Consul]:
    """Yield a namespace outside `clientNamespaces` with the pods `plain`, and `host` in the host network."""
    namespace = Consul(cluster.kubeconfig, "default")
    with running(namespace, pod("plain", IDLE), in_host_network(pod("host", IDLE))):
        yield namespace


def in_host_network(made: dict[str, Any]) -> dict[str, Any]:
    """Return a pod in the host network of a node without the server."""
    made["spec"] |= {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet", "nodeName": "node-3"}
    return made


def corefile(system: Consul) -> str:
    return json.loads(system.kubectl("get", "configmap", "coredns", "--output=json"))["data"]["Corefile"]


def write_corefile(system: Consul, text: str) -> None:
    system.kubectl("patch", "configmap", "coredns", "--patch", json.dumps({"data": {"Corefile": text}}))


def resolves(namespace: Consul, name: str, *arguments: str) -> bool:
    return "\nName:" in namespace.run(name, "timeout", "5", "nslookup", *arguments, check=False)


def test_one_setting_resolves_names_everywhere_until_the_destroy(names: Stack, system: Consul, anybody: Consul) -> None:
    original = corefile(system)
    names.configure(SETTINGS | {"clusterDns": "coredns"})
    names.up()
    assert resolves(anybody, "plain", NAME)
    assert resolves(anybody, "host", NAME)
    assert resolves(anybody, "plain", "kubernetes.default.svc.cluster.local")
    names.preview("--expect-no-changes")
    block = names.outputs()["corednsBlock"]

    # As in a drain.
    stored = system.kubectl("get", "configmap", "coredns", "--output=yaml")
    system.kubectl("delete", "pod", "--selector=app.kubernetes.io/name=consul-dns")
    assert system.kubectl("get", "configmap", "coredns", "--output=yaml") == stored
    assert corefile(system) == block + original
    # As in an upgrade of Kubernetes.
    write_corefile(system, original + OF_OTHERS)
    wait_for("the block", lambda: corefile(system) == block + original + OF_OTHERS)

    Consul(names.kubeconfig, SETTINGS["namespace"]).kubectl("delete", "service", "consul-dns")
    names.up()
    assert corefile(system) == names.outputs()["corednsBlock"] + original + OF_OTHERS
    assert resolves(anybody, "plain", NAME)

    names.pulumi("destroy", "--yes", "--skip-preview")
    assert corefile(system) == original + OF_OTHERS
    assert not system.objects("deployments,jobs,serviceaccounts,roles", "--selector=app.kubernetes.io/instance=consul")
