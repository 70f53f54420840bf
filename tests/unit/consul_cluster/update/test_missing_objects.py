"""A setting that names a missing object gets the same message in an update and in the status."""

import pytest

from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.status.objects import object_report, references_of
from consul_cluster.resources.kubernetes.references import Reference
from consul_cluster.update.live.obstacles import Source, Surroundings
from consul_cluster.update.observe import with_references
from tests.support.add_ons import added
from tests.support.graph import development, record_of
from tests.support.live_objects import servers
from tests.support.plans import observed_plan
from tests.support.scripts import write_program

UI = {"ingress_enabled": True, "ingress_host": "a.example"}
MESH = {"client_namespaces": ["shop"], "mesh_namespaces": ["shop"], "register_pods": True}
HOURLY = {"snapshot_schedule": "0 * * * *"}
DOOR = {"door": {"listeners": [{"port": 443, "service": "web", "tlsSecret": "x"}]}}
SECRET = "the namespace consul has no Secret x"  # noqa: S105 - a message


def recorded(values):
    return RecordedCluster(Naming("consul", "consul"), {}, record_of({"serverReplicas": 3}), values)


def asked(settings):
    inquiry = with_references(added(settings), settings).inquiries[-1]
    return [reference for question in inquiry.questions for reference in question.arguments[0]]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"image_pull_secrets": ["x"]}, f"imagePullSecrets[0]: {SECRET}"),
        ({"image_pull_secrets": ["x"], "cluster_dns": "coredns"}, "the namespace kube-system has no Secret x"),
        ({"extra_volumes": [{"mountPath": "/a", "secret": "x"}]}, f"extraVolumes[0].secret: {SECRET}"),
        ({"extra_volumes": [{"mountPath": "/a", "configMap": "x"}]}, "has no ConfigMap x"),
        ({"priority_class": "x"}, "priorityClass: this Kubernetes has no PriorityClass x"),
        (UI | {"ingress_tls_secret": "x"}, f"ingressTlsSecret: {SECRET}"),
        (UI | {"ui_gateway": "edge/x/https"}, "uiGateway: the namespace edge has no Gateway x"),
        (UI | {"ingress_namespace": "x"}, "ingressNamespace: this Kubernetes has no Namespace x"),
        ({"monitoring_namespace": "x"}, "monitoringNamespace: this Kubernetes has no Namespace x"),
        (HOURLY | {"snapshot_claim": "x"}, "snapshotClaim: the namespace consul has no PersistentVolumeClaim x"),
        (HOURLY | {"snapshot_url": "https://s3.test/abc", "snapshot_credentials": "x"}, f"Credentials: {SECRET}"),
        (MESH | {"api_gateways": DOOR}, f"apiGateways.door.listeners[0].tlsSecret: {SECRET}"),
        (MESH | {"terminating_gateway": {"db": {"serverName": "a.b", "caSecret": "x"}}}, f"db.caSecret: {SECRET}"),
    ],
)
def test_the_update_and_the_status_look_for_the_same_objects(change, said):
    settings = development(**change)
    assert any(said in reference.absence() for reference in asked(settings))
    assert {*references_of(recorded(settings.model_dump(mode="json", by_alias=True)))} == {*asked(settings)}


def test_only_objects_in_use_count():
    values = {"caKeys": [2.0], "caIssuers": {"1": "old", "2": "new"}, "snapshotClaim": "x", "ingressTlsSecret": "x"}
    assert [reference.name for reference in references_of(recorded(values))] == ["new"]


def test_a_secret_setting_is_never_shown():
    config = {"consul-cluster:environment": "development", "consul-cluster:priorityClass": "hidden"}
    assert asked(type(development()).of_stack(config, ["consul-cluster:priorityClass"])) == []
    assert references_of(recorded({"imagePullSecrets": {"ciphertext": "x"}})) == []


def test_an_update_warns_only_of_what_is_missing(tmp_path, monkeypatch):
    write_program(tmp_path, "kubectl", 'case "$*" in config*) ;; *"get Secret"*) echo secret/here ;; *) exit 1 ;; esac')
    monkeypatch.setenv("PATH", str(tmp_path))
    plan = observed_plan(development(image_pull_secrets=["here", "gone"], priority_class="unknown"), {})
    assert plan.warnings == [
        "consul-cluster:imagePullSecrets[1]: the namespace consul has no Secret gone, so pods pull their images "
        "without these credentials. Create the Secret, or correct the setting"
    ]
    assert "the objects that settings name" in plan.notes[0]


def test_the_status_names_a_missing_object_once():
    volume, pull = Reference("a", "Secret", "consul", "x", "b"), Reference("c", "Secret", "consul", "y", "d", False)
    around = Surroundings(missing=[Source("Secret", "x")])
    report = object_report(recorded({}), {"StatefulSet": [servers()]}, around, [[volume, pull], KubectlError("no")])
    assert (report.problems, report.blocks_restart) == ([volume.absence()], True)
    assert report.warnings == [pull.absence(), "Not checked: the objects that settings name. The reason: no"]
