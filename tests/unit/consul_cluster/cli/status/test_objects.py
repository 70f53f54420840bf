"""What the status says about the stack's objects. tests/full/updates changes real ones."""

import json

from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.drift import drift
from consul_cluster.cli.status.objects import object_report
from consul_cluster.update.live.obstacles import Source, Surroundings
from tests.support.graph import record_of
from tests.support.live_objects import named, servers

PULUMI = "pulumi-kubernetes-0a1b2c3d"

keys = st.one_of(
    st.text("abc/-", min_size=1, max_size=3).map("f:{}".format),
    st.integers(1, 3).map(lambda port: f"k:{json.dumps({'port': port, 'protocol': 'TCP'})}"),
    st.just('v:"a:b"'),
)
field_sets = st.recursive(st.just({}), lambda below: st.dictionaries(keys, below, max_size=3), max_leaves=8)


def managed(**fields_by_manager):
    entries = [{"manager": manager, "fieldsV1": fields} for manager, fields in fields_by_manager.items()]
    return {"kind": "Service", "metadata": {"name": "a", "namespace": "consul", "managedFields": entries}}


@settings(derandomize=True, database=None, deadline=None)
@given(field_sets.filter(bool), field_sets)
def test_only_fields_that_pulumi_has_lost_are_a_change(own, added):
    recorded = managed(**{PULUMI: own})
    assert drift(recorded, managed(**{PULUMI: own, "kubectl": added}), "consul") == ""
    assert "was changed by kubectl-edit, in " in drift(recorded, managed(**{"kubectl-edit": own}), "consul")
    assert "was changed by somebody else" in drift(recorded, managed(), "consul")


def test_a_field_in_a_list_is_named_by_its_keys():
    fields = {"f:spec": {"f:ports": {'k:{"port":53,"protocol":"UDP"}': {".": {}, "f:targetPort": {}}}}}
    assert drift(managed(**{PULUMI: fields}), managed(lens=fields), "other") == (
        "The Service consul/a was changed by lens, in spec.ports[53,UDP].targetPort: run "
        "PULUMI_K8S_ENABLE_PATCH_FORCE=true pulumi up --refresh"
    )


def test_an_interrupted_update_is_not_blamed_on_others():
    def revised(revision):
        return {"kind": "StatefulSet", "metadata": {"name": "a", "annotations": {"consul-cluster/revision": revision}}}

    said = drift(revised("old") | {"__inputs": revised("old")}, revised("new"), "consul")
    assert said.startswith("The StatefulSet a has a change from an update that has not finished. To roll it back")


def report(answers, around=None):
    objects = [servers(), named("Secret", "consul"), named("ConfigMap", "consul-formed")]
    cluster = RecordedCluster(Naming("consul", "consul"), {}, record_of({"serverReplicas": 3}), objects=objects)
    return object_report(
        cluster, {"StatefulSet": [servers()], "ConfigMap": objects[2:]} | answers, around or Surroundings()
    )


def test_a_missing_object_is_named_once():
    found = report({"Secret": [], "ConfigMap": []}, Surroundings(missing=[Source("Secret", "consul")]))
    assert found.problems == [
        "The Secret consul is missing: run pulumi up --refresh",
        "The ConfigMap consul-formed is missing: run pulumi up --refresh",
    ]
    assert (found.blocks_restart, found.recognized) == (True, True)


def test_an_object_that_cannot_be_read_is_not_missing():
    found = report({"Secret": KubectlError("forbidden")})
    assert (found.problems, found.warnings) == ([], ["Not checked: Secret. The reason: forbidden"])


def test_an_addition_to_a_selector_gets_a_patch():
    recorded = managed() | {"spec": {"podSelector": {}}, "__inputs": {"spec": {"podSelector": {}}}}
    assert drift(recorded, managed() | {"spec": {"podSelector": {}}}, "consul") == ""
    narrowed = managed() | {"spec": {"podSelector": {"matchLabels": {"a": "b"}}}}
    assert drift(recorded, narrowed, "consul").endswith(""""path": "/spec/podSelector", "value": {}}]'""")


def test_a_field_that_pulumi_no_longer_owns_is_compared_by_value():
    def service(selector, **managers):
        return managed(**managers) | {"spec": {"selector": {"a": selector}, "type": selector}, "data": "plain"}

    recorded = service("b") | {"data": {"ciphertext": "x"}, "__inputs": {"spec": {"selector": {"a": "b"}}, "data": {}}}
    assert drift(recorded, service("b"), "consul") == ""
    changed = service("c", lens={"f:spec": {"f:selector": {}}})
    assert "was changed by lens, in spec.selector.a: run" in drift(recorded, changed, "consul")
    assert drift(recorded | {"__ignoreChanges": ["spec.selector"]}, changed, "consul") == ""


def test_the_declared_value_is_no_change_if_the_state_has_an_older_one():
    def service(label):
        return {"kind": "Service", "metadata": {"name": "a", "labels": {"b": label}}}

    recorded = service("old") | {"__inputs": service("declared")}
    assert drift(recorded, service("declared"), "consul") == ""
    assert "was changed by somebody else, in metadata.labels.b" in drift(recorded, service("other"), "consul")


def test_a_null_in_a_list_is_no_change():
    recorded = managed() | {"items": [{"a": 1.0}], "__inputs": {"items": [{"a": 1}]}}
    assert drift(recorded, managed() | {"items": [{"a": 1, "creationTimestamp": None}]}, "consul") == ""
    assert "in items[0].a" in drift(recorded, managed() | {"items": [{"a": 2}]}, "consul")
