"""Two small stacks in one Kubernetes. West has the gateways and the caller, and east is its peer."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.full.edge.gateways import DEPLOYMENT, DOOR, SUBSETS, VENDOR, seen, with_gateways
from tests.support.applications import account, application
from tests.support.consul import Consul, wait_for
from tests.support.fixtures import cluster
from tests.support.gateways import echo, tls_secret
from tests.support.mesh import running_stores
from tests.support.outside import AGENT, GATEWAY_ADDRESS, SERVER_ADDRESSES, Outside, load_balancer
from tests.support.peers import Site, sites
from tests.support.pods import IDLE, restricted_namespace
from tests.support.services import apply
from tests.support.sites import site
from tools.devcluster.faults import prefer_enforcers


def start_outside_the_mesh(cluster, secret):
    """Start the web servers `vendor`, with TLS, and `legacy`. Return the address of `legacy`."""
    outside = restricted_namespace(cluster.kubeconfig, "outside")
    spec = {"selector": {"app": "vendor"}, "ports": [{"port": 8080}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "vendor"}, "spec": spec}
    apply(outside, secret, account("vendor"), echo("vendor", "vendor", tls=secret["metadata"]["name"]), service)
    apply(outside, account("legacy"), site("legacy"))
    return wait_for("address of legacy", lambda: outside.address("legacy"))


@pytest.fixture(scope="package")
def pair(cluster, tmp_path_factory):
    """Return both stacks before their handshake. West's server has the address of a load balancer."""
    prefer_enforcers(cluster)
    pair = sites(tmp_path_factory.mktemp("peers"), cluster, cluster)
    west, secret = Consul(cluster.kubeconfig, "west"), tls_secret("billing-ca", VENDOR)
    west.kubectl("create", "namespace", "west")
    apply(west, secret, tls_secret("door", "door.test"))
    own = {
        "createNamespace": False,
        "serverAddresses": SERVER_ADDRESSES[:1],
        "outsideAgents": {AGENT: Outside(cluster).address},
        "serviceTokens": ["payroll"],
    }
    pair.west.stack.configure(with_gateways(pair.west.stack.settings | own, start_outside_the_mesh(cluster, secret)))
    with load_balancer(cluster, "west"), ThreadPoolExecutor() as pool:
        list(pool.map(Site.update, pair))
    return pair


@pytest.fixture(scope="package")
def stack(pair):
    return pair.west.stack


@pytest.fixture(scope="package")
def consul(pair):
    return pair.west.consul


@pytest.fixture(scope="package")
def mesh(pair):
    """Yield west's namespace with `caller`, the stores, and two pods of `web`. East has stores too."""
    mesh = pair.west.apps
    webs = [echo(track, "web", port="8080", mesh="true", meta=f"track={track}") for track in SUBSETS]
    caller = application("caller", IDLE, mesh="store:5432,http-store:5433", upstreams="web:80, billing:80, legacy:7000")
    apply(mesh, account("web"), account("caller"), *webs, caller)
    with running_stores(pair.east.apps, 1), running_stores(mesh, 1):
        mesh.kubectl("wait", "--for=condition=Ready", "--timeout=100s", "pods", "--all")
        wait_for("answers", lambda: all(seen(mesh, url).startswith("200") for url in (DOOR, "billing", "legacy:7000")))
        yield mesh


@pytest.fixture(scope="package")
def visitor(cluster, consul):
    """Give the API gateway a load balancer. Return the address of a machine outside Kubernetes that can reach it."""
    # A load balancer sends the packets to a node that has a pod.
    (gateway,) = consul.objects("pods", f"--selector=app.kubernetes.io/name={DEPLOYMENT}")
    route = ["ip", "route", "replace", GATEWAY_ADDRESS, "via", gateway["status"]["hostIP"]]
    cluster.fleet.control_plane.run_on_network(route)
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": GATEWAY_ADDRESS}]}}})
    consul.kubectl("patch", "service", DEPLOYMENT, "--subresource=status", f"--patch={status}")
    return Outside(cluster).address
