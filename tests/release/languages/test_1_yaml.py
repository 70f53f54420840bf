"""The program in examples/yaml."""

from tests.support.consul import Consul


def test_a_yaml_program_creates_a_cluster_and_destroys_it(cluster, stack):
    stack.up()
    consul = Consul(cluster.kubeconfig, "consul-yaml")
    assert len(consul.alive()) == 5
    stack.pulumi("destroy", "--yes", "--skip-preview")
    assert consul.namespace not in consul.kubectl("get", "persistentvolumes")
