"""What the guard of the servers takes for a change, and for a change by others."""

import pytest

from consul_cluster.update.hooks.servers import changed_fields, was_edited


@pytest.mark.parametrize(
    ("manager", "fields", "edited"),
    [
        ("kubectl-rollout", {"f:spec": {"f:template": {}}}, True),
        ("kubectl-edit", {"f:spec": {"f:template": {}}}, True),
        ("kubectl", {"f:spec": {"f:replicas": {}}}, False),
        ("kubectl-annotate", {"f:metadata": {}}, False),
        ("reloader", {"f:spec": {"f:template": {}}}, False),
    ],
)
def test_an_update_removes_only_what_kubectl_has_set(manager, fields, edited):
    assert was_edited({"metadata": {"managedFields": [{"manager": manager, "fieldsV1": fields}]}}) is edited


def test_changed_fields_are_named_without_their_values():
    before, after = {"a": [{"b": "secret", "c": 1}], "d": [1]}, {"a": [{"b": "other", "c": 1}], "d": [1, 2], "e": 1}
    assert [*changed_fields(before, after, "spec")] == ["spec.a[0].b", "spec.d", "spec.e"]
    assert [*changed_fields(before, before, "spec")] == []
