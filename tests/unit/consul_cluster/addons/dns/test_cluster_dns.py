"""The objects with which Kubernetes' DNS forwards Consul's names."""

import pytest

from tests.support.graph import declare, production

POLICY = {"ConsulCluster consul", "NetworkPolicy consul-agents"}


@pytest.mark.parametrize(
    ("value", "kinds"),
    [
        ("manual", []),
        ("coredns-custom", ["ConfigMapPatch", "Job", "NetworkPolicy", "Role", "RoleBinding", "ServiceAccount"]),
        ("coredns", ["Deployment", "Job", "NetworkPolicy", "Role", "RoleBinding", "ServiceAccount"]),
    ],
)
def test_the_setting_restarts_no_agent(value: str, kinds: list[str]) -> None:
    before, after = declare(production()), declare(production(cluster_dns=value))
    changed = {name for name, inputs in after.inputs.items() if before.inputs.get(name) != inputs}
    assert changed == POLICY | {f"{kind} consul-dns" for kind in kinds}
    assert all(after.of_kind(kind)["consul-dns"]["metadata"]["namespace"] == "kube-system" for kind in kinds)


def test_the_variable_that_replaces_the_deployment_is_the_block() -> None:
    deployment = declare(production(cluster_dns="coredns")).of_kind("Deployment")["consul-dns"]
    assert deployment["spec"]["template"]["spec"]["containers"][0]["env"][0]["name"] == "BLOCK"
