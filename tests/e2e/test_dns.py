"""Consul's names resolve in every pod, and a destroy leaves Kubernetes' DNS as it was."""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack
from tools.devcluster.loaded_images import COREDNS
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
    system.kubectl("delete", "configmap", "coredns-custom", "--ignore-not-found")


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


def data(system: Consul, name: str) -> dict[str, str]:
    return json.loads(system.kubectl("get", "configmap", name, "--output=json")).get("data", {})


def corefile(system: Consul) -> str:
    return data(system, "coredns")["Corefile"]


def write_corefile(system: Consul, text: str) -> None:
    system.kubectl("patch", "configmap", "coredns", "--patch", json.dumps({"data": {"Corefile": text}}))


def resolves(namespace: Consul, name: str, *arguments: str) -> bool:
    return "\nName:" in namespace.run(name, "timeout", "5", "nslookup", *arguments, check=False)


def restart_coredns(system: Consul) -> None:
    system.kubectl("rollout", "restart", "deployment/coredns")
    system.kubectl("rollout", "status", "deployment/coredns")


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


def test_a_second_block_for_the_domain_is_refused(names: Stack, system: Consul) -> None:
    taken = corefile(system) + "consul {\n    errors\n    forward . 10.96.0.99\n}\n"
    write_corefile(system, taken)
    for value in ("coredns", "coredns-custom"):
        names.configure(SETTINGS | {"clusterDns": value})
        assert "CoreDNS has another block for consul" in names.refused()
        assert corefile(system) == taken
    assert not system.kubectl("get", "configmap", "coredns-custom", "--ignore-not-found")


def test_coredns_custom_gets_a_key_until_the_destroy(names: Stack, system: Consul, anybody: Consul) -> None:
    """CoreDNS imports the ConfigMap as on AKS: https://learn.microsoft.com/en-us/azure/aks/coredns-custom."""
    volume = {"name": "custom", "configMap": {"name": "coredns-custom", "optional": True}}
    container = {"name": "coredns", "volumeMounts": [{"name": "custom", "mountPath": "/etc/custom"}]}
    patch = {"spec": {"template": {"spec": {"volumes": [volume], "containers": [container]}}}}
    system.kubectl("patch", "deployment", "coredns", "--patch", json.dumps(patch))
    write_corefile(system, corefile(system) + "import /etc/custom/*.server\n")
    # On k3s, the ConfigMap does not exist at first.
    names.configure(SETTINGS | {"clusterDns": "coredns-custom"})
    names.up()
    system.kubectl("patch", "configmap", "coredns-custom", "--patch", json.dumps({"data": {"own.server": OF_OTHERS}}))
    restart_coredns(system)
    wait_for("the name", lambda: resolves(anybody, "plain", NAME))
    names.preview("--expect-no-changes")
    names.pulumi("destroy", "--yes", "--skip-preview")
    assert data(system, "coredns-custom") == {"own.server": OF_OTHERS}


def test_the_documented_blocks_work_in_coredns_and_in_a_nodes_cache(
    names: Stack, system: Consul, anybody: Consul
) -> None:
    nodes = [node["status"]["addresses"][0]["address"] for node in system.objects("nodes")]
    names.configure(SETTINGS | {"clusterDns": "manual"})
    names.up()
    address = names.outputs()["dnsAddress"].removesuffix(":53")
    page = (PROJECT_DIR / "docs/how-to/addons/dns.md").read_text().replace("10.96.80.103", address)
    for_coredns, for_cache = re.findall(r"```\n(consul:53 .*?)```", page, re.DOTALL)
    assert for_coredns == names.outputs()["corednsBlock"]
    write_corefile(system, for_coredns + corefile(system))
    restart_coredns(system)
    wait_for("the name", lambda: resolves(anybody, "plain", NAME))

    # NodeLocal DNSCache is CoreDNS in the host network. This one listens on its node's loopback.
    text = re.sub(r"bind .*", "bind 127.0.0.53", for_cache).replace(":53 ", ":5353 ")
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cache"}, "data": {"Corefile": text}}
    cache = pod(
        "cache", ["/coredns", "-conf", "/config/Corefile"], volumes={"/config": {"configMap": {"name": "cache"}}}
    )
    cache["spec"]["containers"][0]["image"] = COREDNS.reference
    cache = in_host_network(cache)
    with running(system, config, cache):
        # A node may always call its own pods, so ask the server on another node.
        server = Consul(names.kubeconfig, SETTINGS["namespace"]).address("consul-0")
        assert not resolves(anybody, "host", NAME, f"{server}:8600")
        names.configure(names.settings | {"nodeAddresses": [f"{node}/32" for node in nodes]})
        names.up()
        assert resolves(anybody, "host", NAME, f"{server}:8600")
        for _ in range(10):
            assert resolves(anybody, "host", NAME, "127.0.0.53:5353")
            assert resolves(anybody, "host", NAME, address)
