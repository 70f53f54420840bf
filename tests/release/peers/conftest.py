"""Two Kubernetes clusters with a stack each. West reaches east only at the addresses of load balancers."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import running_caller, running_stores
from tests.support.outside import GATEWAY_ADDRESS, SERVER_ADDRESSES, load_balancer
from tests.support.peers import Site, pods_unreachable, route, sites


@pytest.fixture(scope="package")
def east_cluster(tmp_path_factory):
    with local_kubernetes("east", tmp_path_factory.mktemp("east"), nodes=1) as cluster:
        yield cluster


@pytest.fixture(scope="package")
def west_cluster(tmp_path_factory):
    with local_kubernetes("west", tmp_path_factory.mktemp("west"), nodes=1, second=True) as cluster:
        yield cluster


@pytest.fixture(scope="package")
def pair(east_cluster, west_cluster, tmp_path_factory):
    """Yield both stacks before their handshake. East has three servers and the stores, and west has `caller`."""
    route(east_cluster, west_cluster)
    pair = sites(tmp_path_factory.mktemp("peers"), east_cluster, west_cluster)
    balanced = {"serverAddresses": SERVER_ADDRESSES, "meshGatewayAddress": GATEWAY_ADDRESS}
    pair.east.stack.configure(pair.east.stack.settings | balanced | {"serverReplicas": 3, "clientReplicas": 2})
    with load_balancer(east_cluster, "east"), ThreadPoolExecutor() as pool:
        list(pool.map(Site.update, pair))
    with pods_unreachable(pair), running_stores(pair.east.apps, 1), running_caller(pair.west.apps):
        yield pair
