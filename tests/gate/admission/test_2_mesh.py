"""The policies for pods in the mesh: its sidecars, open ports, Envoy's resources and the transparent proxy."""

import json

import pytest

from consul_cluster import registration_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from tests.support.annotation_cases import MESH_CASES, REFUSED_IN_MESH, pairs
from tests.support.applications import application, workload
from tests.support.consul import Consul
from tests.support.conversions import Converted, pod
from tools import toolchain


def deployment(**annotations):
    return workload("Deployment", application("app", **annotations))


@pytest.mark.parametrize(("key", "value"), pairs(REFUSED_IN_MESH))
def test_a_bad_value_is_refused_with_its_name(mesh, key, value):
    said = mesh.refusal(deployment(**{"port": "8080", "mesh": "db:5432", key: value}))
    assert f"annotation consul-cluster/{key} = {json.dumps(value)} cannot be used" in said


def test_what_would_only_seem_to_be_in_the_mesh_is_named(mesh, apps):
    assert "add it to the setting meshNamespaces" in apps.refusal(application("app", mesh="true"))
    hosted = application("app", mesh="true")
    hosted["spec"]["hostNetwork"] = True
    assert "hostNetwork = true cannot be used" in mesh.refusal(workload("Deployment", hosted))
    plain = application("app", mesh="true")
    plain["spec"] |= pod_additions(registration_sidecar(namespace="consul", image=toolchain.CONSUL_IMAGE))
    assert "has no Envoy" in mesh.refusal(plain)
    labelled = application("app", port="80")
    labelled["metadata"]["labels"]["consul-cluster/mesh"] = "true"
    assert "label consul-cluster/mesh cannot be used" in mesh.refusal(workload("Deployment", labelled))


def test_the_annotation_on_a_workload_is_refused_also_if_it_is_added_later(kubernetes, mesh):
    misplaced = deployment(port="80")
    kubernetes.apply("mesh", misplaced)
    misplaced["metadata"]["annotations"] = {"consul-cluster/mesh": "true"}
    assert "Move it to the pod template" in mesh.refusal(
        misplaced | {"metadata": misplaced["metadata"] | {"name": "new"}}
    )
    kubectl = Consul(kubernetes.kubeconfig, "mesh").kubectl
    assert "Move it to" in kubectl("annotate", "deployment/app", "consul-cluster/mesh=true", check=False)
    kubectl("delete", "deployment/app")


def test_a_workload_for_which_an_intention_would_not_hold_is_refused(bank):
    def refusal(name, port="80"):
        return bank.refusal(workload("Deployment", application(name, port=port, mesh="true")))

    assert refusal("app") == ""
    assert "serviceLogins reserves it for another namespace" in refusal("clerk")
    assert "Add bank/free to the setting serviceLogins" in refusal("free")
    assert "an intention of app checks a JWT" in refusal("app", port="a=80, b=81")


@pytest.mark.parametrize("case", MESH_CASES, ids=repr)
def test_the_annotation_decides_on_the_containers(shop, case):
    expected = ["redirect"] * case.transparent + ["register"] + ["envoy"] * case.meshed
    assert shop.sidecars(application("app", port="80", check=":81/a:5432", mesh=case.text)) == expected


def test_the_policy_adds_each_container_once(mesh):
    most = "\n".join(f"{'s' * 60}{number}:{30000 + number}" for number in range(50))
    assert mesh.sidecars(application("app", port="80", check=":81/a:5432", mesh=most)) == ["register", "envoy"]
    small = application("app", mesh="true")
    small["spec"]["resources"] = {"limits": {"cpu": "100m", "memory": "32Mi"}}
    assert mesh.sidecars(small) == ["register", "envoy"]
    assert mesh.sidecars(application("app", mesh="false")) == []
    # A check that costs too much would be ignored.
    assert "cannot be used" in mesh.refusal(application("app", mesh=most.replace("30049", "30048")))


@pytest.mark.parametrize(("name", "given", "label"), [("consul-open-0", "closed", "open"), ("http", "open", "closed")])
def test_the_label_follows_the_ports_that_a_pod_declares(mesh, name, given, label):
    made = application("app", mesh="true")
    made["spec"]["containers"][0]["ports"] = [{"name": name, "containerPort": 9090}]
    # The second time, the pod has the sidecars already.
    for _ in range(2):
        made["metadata"]["labels"]["consul-cluster/ports"] = given
        made = mesh.admitted(made)
        assert made["metadata"]["labels"]["consul-cluster/ports"] == label


def test_in_a_pod_with_resources_envoy_gets_only_those_of_the_annotation(mesh):
    made = application("app", mesh="true", **{"envoy-resources": " requests.cpu = 0.1\nlimits.memory=64Mi\n"})
    made["spec"]["resources"] = {"limits": {"cpu": "1", "memory": "128Mi"}}
    assert mesh.admitted(made)["spec"]["initContainers"][1]["resources"]["limits"] == {"memory": "64Mi"}


@pytest.mark.parametrize(("own", "expected"), [({}, "20001"), ({"prometheus.io/port": "9090"}, "9090")])
def test_prometheus_finds_envoy_unless_the_pod_names_a_port(mesh, own, expected):
    made = application("app", mesh="true")
    made["metadata"]["annotations"] |= own
    assert mesh.admitted(made)["metadata"]["annotations"]["prometheus.io/port"] == expected


def test_messages_name_the_transparent_proxy_and_its_privilege(mesh, shop):
    clashing = deployment(mesh="true", port="9080", upstreams="back:9080")
    assert "write consul-cluster/mesh: transparent" in mesh.refusal(clashing)
    assert "Pod Security will refuse the pods" in mesh.warnings(deployment(mesh="transparent"))
    assert shop.warnings(deployment(mesh="transparent")) == ""
    assert "Envoy needs the port 15001" in shop.refusal(deployment(mesh="transparent", port="15001"))


@pytest.mark.parametrize(
    "annotations",
    [
        {"transparent_proxy": "false", "connect_service_upstreams": "db:5432,a.svc:2000"},
        {"connect_service": "web,rpc", "connect_service_port": "8080,admin", "connect_service_upstreams": "db:15001"},
        {"transparent_proxy": "false", "connect_service_upstreams": "db:15001:dc1"},
        {"transparent_proxy_exclude_inbound_ports": "9090,80", "service_tags": r"a\,b,c", "service_meta_v": "1"},
        {"sidecar_proxy_cpu_request": ".4", "sidecar_proxy_memory_limit": "131072Ki"},
    ],
    ids=str,
)
def test_kubernetes_admits_converted_annotations(shop, annotations):
    made = Converted(pod(container={"image": "web"}, **annotations)).named("Pod")["web"]
    assert shop.warnings(workload("Deployment", made)) == ""
