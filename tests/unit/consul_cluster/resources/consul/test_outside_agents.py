"""The names of agents outside Kubernetes."""

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.outside_agents import unusable_names
from tests.support.graph import development

ADDRESSES = ("10.0.8.1", "10.0.8.2", "10.0.8.3")


def test_a_name_that_a_pod_could_have_is_refused() -> None:
    agents = {"consul-db": "10.0.9.1", "vm-1": "10.0.9.2"}
    settings = development(server_addresses=ADDRESSES, outside_agents=agents)
    (problem,) = unusable_names(Naming("consul", "shop"), settings)
    assert "consul-db" in str(problem)
    assert "vm-1" not in str(problem).partition("allowed")[0]
    assert not [*unusable_names(Naming("catalog", "shop"), settings)]
