"""The names that a component may have."""

import pytest

from consul_cluster.addons.snapshots.names import SNAPSHOT_TEST
from consul_cluster.basics.naming import Naming, name_problem
from consul_cluster.resources.trust.dns_names import client_dns_names, server_dns_names
from tests.support.graph import development


@pytest.mark.parametrize("name", ["c", "consul", "consul-2", "c" * 38])
def test_accepted(name: str) -> None:
    assert not name_problem(name)
    # https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/
    assert len(Naming(name, "consul").of(SNAPSHOT_TEST)) <= 52


@pytest.mark.parametrize("name", ["", "Consul", "2-consul", "consul-", "consul.eu", "consul\n", "c" * 39])
def test_refused(name: str) -> None:
    assert "cannot be the name of a ConsulCluster" in name_problem(name)


def test_certificates_have_the_names_of_services_with_and_without_the_cluster_domain() -> None:
    settings = development(cluster_domain="k8s.example")
    naming = Naming("consul", "shop")
    assert {"consul-client.shop.svc", "consul-client.shop.svc.k8s.example"} <= {*client_dns_names(naming, settings)}
    assert {"consul-ui.shop.svc", "consul-ui.shop.svc.k8s.example"} <= {*server_dns_names(naming, settings)}


def test_further_names_follow_those_of_the_servers_and_stand_once() -> None:
    naming, settings = Naming("consul", "shop"), development(server_dns_names=["localhost", " Consul.Example.com. "])
    assert server_dns_names(naming, settings) == [*server_dns_names(naming, development()), "consul.example.com"]
    assert client_dns_names(naming, settings) == client_dns_names(naming, development())
