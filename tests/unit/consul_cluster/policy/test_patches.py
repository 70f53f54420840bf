"""Patches, such as Pulumi's ServicePatch: policies check the object as the patch leaves it."""

from typing import Any

import pytest

from consul_cluster.policy.resources import Resource
from tests.support.policy_cluster import GOSSIP_KEY, messages, valid_cluster


def with_container(**fields: Any) -> dict[str, Any]:
    """Return fields of a patch that change the container of Consul."""
    return {"spec": {"template": {"spec": {"containers": [{"name": "consul", **fields}]}}}}


@pytest.mark.parametrize(
    ("kind", "name", "fields", "expected"),
    [
        ("Service", "consul-ui", {"spec": {"type": "LoadBalancer"}}, "spec.type LoadBalancer"),
        ("StatefulSet", "consul", {"spec": {"template": {"spec": {"hostNetwork": True}}}}, "hostNetwork"),
        ("StatefulSet", "consul", {"spec": {"replicas": 4}}, "spec.replicas 4"),
        (
            "NetworkPolicy",
            "consul",
            {"spec": {"ingress": [{"from": [{"ipBlock": {"cidr": "::/0"}}]}]}},
            "lets everybody",
        ),
        ("ConfigMap", "config", {"data": {"server.json": '{"server": true}'}}, "verify_outgoing is missing"),
        ("ConfigMap", "other", {"data": {"gossip-key": GOSSIP_KEY}}, 'data["gossip-key"] looks like a secret'),
        ("StatefulSet", "consul", with_container(image="consul:latest"), 'image "consul:latest"'),
        ("StatefulSet", "consul", with_container(env=[{"name": "LEVEL", "value": "debug"}]), None),
        ("StatefulSet", "consul", {"metadata": {"labels": {"team": "web"}}}, None),
        ("PodDisruptionBudget", "consul", {"spec": {"maxUnavailable": 0}}, None),
    ],
)
def test_a_patch_counts_with_the_object_that_it_changes(
    kind: str, name: str, fields: dict[str, Any], expected: str | None
) -> None:
    metadata = {"name": name, "namespace": "consul", **fields.get("metadata", {})}
    patch = Resource("urn::patch", f"kubernetes:any:{kind}Patch", {"kind": kind, **fields, "metadata": metadata})
    violations = messages([*valid_cluster().values(), patch])
    assert expected in violations[0] if expected else not violations
