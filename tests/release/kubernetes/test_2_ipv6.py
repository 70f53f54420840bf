"""The development stack on a Kubernetes that has only IPv6 addresses and another cluster domain."""

import ssl
from collections.abc import Iterator
from ipaddress import ip_address
from typing import Any

import httpx
import pytest

from tests.support.consul import Consul, wait_for
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import call, caller_and_stores, prepare, running_example, wait_for_answers, with_mesh
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.devcluster.plan import IPV6

CLUSTER_DOMAIN = "k8s.example"
SETTINGS: dict[str, Any] = with_mesh(E2E_DEVELOPMENT | {"clientNamespaces": ["default"]}, back=["front"]) | {
    "clusterDomain": CLUSTER_DOMAIN,
    "nodeAddresses": [str(IPV6.machines)],
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalKubernetes]:
    """Yield a local Kubernetes with IPv6 and the Consul image."""
    folder = tmp_path_factory.mktemp("devcluster")
    with local_kubernetes("ipv6", folder, ipv6=True, domain=CLUSTER_DOMAIN) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def stack(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return the updated stack."""
    prepare(cluster)
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    stack.configure(SETTINGS)
    stack.up()
    return stack


def test_all_agents_have_ipv6_addresses_and_no_problems(stack: Stack, consul: Consul) -> None:
    assert {ip_address(member.address).version for member in consul.members()} == {6}
    consul.consul("kv", "put", "greeting", "hello", pod="consul-client-0")
    assert consul.consul("kv", "get", "greeting", pod="consul-2") == "hello\n"
    assert "No problems" in consul_cluster(stack, "status", stack.name)


def test_programs_call_consul_by_dns_and_by_full_names(stack: Stack) -> None:
    outputs = stack.outputs()
    server = outputs["dnsAddress"].removeprefix("[").removesuffix("]:53")
    url = outputs["clientAddress"].replace(".svc", f".svc.{CLUSTER_DOMAIN}")
    others = Consul(stack.kubeconfig, "default")
    with running(others, pod("caller", IDLE)):
        assert "Name:\tconsul.service.consul" in others.run("caller", "nslookup", "consul.service.consul", server)
        call = f"cat >/tmp/ca.pem; curl -sS --cacert /tmp/ca.pem {url}/v1/status/leader"
        assert ":8300" in others.run("caller", "sh", "-c", call, stdin=outputs["caCertificate"])


def test_the_host_network_reaches_the_servers_https_port_only(stack: Stack, consul: Consul) -> None:
    # NetworkPolicies do not apply to calls from the pod's own node.
    caller = pod("host", IDLE)
    caller["spec"] |= {"nodeName": "node-1", "hostNetwork": True}
    others, address = Consul(stack.kubeconfig, "default"), consul.address("consul-1")
    with running(others, caller):
        call = ("curl", "--insecure", "--silent", "--show-error", "--max-time", "3")
        assert ":8300" in others.run("host", *call, f"https://[{address}]:8501/v1/status/leader")
        assert "timed out" in others.run("host", *call, f"https://[{address}]:8300", check=False)


def test_the_ingress_serves_the_ui(cluster: LocalKubernetes, stack: Stack) -> None:
    trusted = ssl.create_default_context(cadata=stack.outputs()["caCertificate"])
    host = SETTINGS["ingressHost"]

    def title() -> bool:
        with httpx.Client(verify=trusted, timeout=5) as client:
            url = f"https://127.0.0.1:{cluster.https_port}/ui/"
            page = client.get(url, headers={"Host": host}, extensions={"sni_hostname": host})
        return "<title>Consul" in page.text

    assert wait_for("answer of the UI", title)


def test_pods_in_the_mesh_use_127_0_0_1_here_too(stack: Stack) -> None:
    mesh = Consul(stack.kubeconfig, "mesh")
    with caller_and_stores(mesh, replicas=1):
        wait_for_answers(mesh)
    mesh.kubectl("label", "namespace", mesh.namespace, "pod-security.kubernetes.io/enforce-")
    with running_example(mesh, "transparent-proxy"):
        wait_for("transparent call", lambda: call(mesh, "deployment/front", "back:9080").startswith("back-"))
