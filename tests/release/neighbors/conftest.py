"""One small stack on one node, behind Traefik's Gateway. Its settings are the examples of the manual."""

import socket

import pytest

from tests.release.neighbors.traefik import PORT, example
from tests.support.consul import Consul
from tests.support.gateways import tls_secret
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import prepare, with_mesh
from tests.support.other_consul import peer_settings
from tests.support.pods import IDLE, pod, running
from tests.support.stack import Stack
from tools import toolchain


def named(version, kind, name, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


@pytest.fixture(scope="package")
def cluster(tmp_path_factory):
    with local_kubernetes("neighbors", tmp_path_factory.mktemp("devcluster"), nodes=1) as cluster:
        yield cluster


@pytest.fixture(scope="package")
def mesh(cluster):
    return prepare(cluster)


@pytest.fixture(scope="package")
def closed_port():
    """Yield a port of the loopback that refuses connections. An update sends a request to the UI's URL."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.fixture(scope="package")
def new_stack(cluster, mesh, closed_port, tmp_path_factory):
    """Return the stack with its settings, before its first update."""
    stack = Stack(tmp_path_factory.mktemp("new"), "new", cluster.kubeconfig)
    small = {"environment": "development", "storageNodes": ["node-1"], "serverReplicas": 1, "clientReplicas": 1}
    ui = {key.partition(":")[2]: value for key, value in example("own-cluster.md", "uiGateway")["config"].items()}
    ui |= {"ingressHost": "consul.localhost", "ingressPort": closed_port}
    listeners = [{"port": 80, "routes": [{"host": "shop.example.com", "service": "web"}]}]
    gateways = {
        "apiGateways": {"public": {"listeners": listeners, "trustedProxies": [str(cluster.fleet.record.network.pods)]}},
        "gatewayPods": {"public": {"replicas": 1}, "mesh": {"replicas": 1}},
    }
    meshed = with_mesh(small, {"Kind": "service-defaults", "Name": "web", "Protocol": "http"})
    stack.configure(meshed | ui | gateways | peer_settings(cluster))
    return stack


@pytest.fixture(scope="package")
def refusal(new_stack):
    """Return what the preview says while Kubernetes has no Gateway API."""
    return " ".join(new_stack.preview(check=False).split())


@pytest.fixture(scope="package")
def edge(cluster, refusal):
    """Yield the namespace of Traefik, of its Gateway `public`, and of the pod `visitor`."""
    edge, api = Consul(cluster.kubeconfig, "edge"), "gateway.networking.k8s.io/v1"
    edge.kubectl("apply", "--server-side", f"--filename={toolchain.part_folder('gateway-api')}")
    edge.kubectl("wait", "--for=condition=Established", "customresourcedefinitions", "--all")
    edge.kubectl("create", "namespace", "edge")
    edge.kubectl("create", "serviceaccount", "traefik")
    edge.kubectl("create", "clusterrolebinding", "edge", "--clusterrole=cluster-admin", "--serviceaccount=edge:traefik")
    program = {"/traefik": {"hostPath": {"path": str(toolchain.part_folder("traefik") / "bin/traefik")}}}
    options = ["--providers.kubernetesgateway", f"--entrypoints.https.address=:{PORT}"]
    traefik = pod("traefik", ["/traefik", *options, "--global.checknewversion=false"], volumes=program)
    traefik["spec"] |= {"serviceAccountName": "traefik", "automountServiceAccountToken": True}
    listener = {"name": "https", "protocol": "HTTPS", "port": PORT, "allowedRoutes": {"namespaces": {"from": "All"}}}
    listener["tls"] = {"certificateRefs": [{"name": "public"}]}
    with running(
        edge,
        tls_secret("public", "consul.example.com"),
        named(api, "GatewayClass", "traefik", spec={"controllerName": "traefik.io/gateway-controller"}),
        named(api, "Gateway", "public", spec={"gatewayClassName": "traefik", "listeners": [listener]}),
        traefik,
        pod("visitor", IDLE),
    ):
        yield edge


@pytest.fixture(scope="package")
def first_update(new_stack, edge):
    """Return what the first update prints."""
    return " ".join(new_stack.up().split())


@pytest.fixture(scope="package")
def stack(new_stack, first_update):
    return new_stack


@pytest.fixture(scope="package")
def consul(stack):
    return Consul(stack.kubeconfig, "consul", stack.outputs()["managementToken"])
