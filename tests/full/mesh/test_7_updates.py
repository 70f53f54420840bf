"""Two updates change the entries, and end the mesh. tests/gate/pods/test_apply_entries.py has the script's cases."""

import json

import pytest

from consul_cluster import mesh_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from consul_cluster.addons.catalog.names import pods_service
from consul_cluster.basics.image_references import tag_version
from consul_cluster.basics.naming import Naming
from tests.support.applications import account, application, workload
from tests.support.consul import wait_for
from tests.support.mesh import CURL, allowing, healthy_proxies, pods_of_syncs, rules, start, wait_for_event
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, running
from tests.support.services import apply
from tests.support.settings import E2E_NAMESPACE
from tools import toolchain

OLD_ENVOY = "envoyproxy/envoy:v1.35.9"


def callers(consul):
    """Return the callers that the intentions name, by service."""
    entries = consul.api("config/service-intentions")
    return {entry["Name"]: [source["Name"] for source in entry["Sources"]] for entry in entries}


@pytest.mark.skipif(tag_version(toolchain.CONSUL_IMAGE) >= (2, 1), reason="CONSUL_BINARY needs no upgrade to 2.1")
def test_an_upgrade_of_consul_waits_for_the_envoys(mesh, stack, consul):
    sidecar = mesh_sidecar(namespace=E2E_NAMESPACE, image=toolchain.CONSUL_IMAGE, envoy_image=OLD_ENVOY)
    outdated = application("outdated", mesh="true")
    outdated["metadata"]["labels"] |= sidecar.labels
    outdated["spec"] |= pod_additions(sidecar)
    # The pod stays pending, so no node tries to pull the image.
    outdated["spec"] |= {"terminationGracePeriodSeconds": 1, "nodeSelector": {"kubernetes.io/hostname": "none"}}
    upgraded = stack.settings | {"image": "hashicorp/consul:2.1.0"}
    with stack.configured(upgraded), running(mesh, account("outdated"), workload("Deployment", outdated)):
        name = wait_for("pod", lambda: mesh.objects("pods", "--selector=app=outdated"))[0]["metadata"]["name"]
        preview = stack.pulumi("preview", check=False)
    assert preview.returncode != 0
    assert f"an older one is in mesh/{name}. " in " ".join((preview.stdout + preview.stderr).split())


def test_an_update_needs_enforced_network_policies_and_takes_a_name_from_other_namespaces(stack, consul, books):
    def tokens():
        return [each for each in consul.api("acl/tokens") if '"late"' in json.dumps(each.get("ServiceIdentities"))]

    start(books, account("late"), application("late", port="8080", mesh="true"))
    wait_for("a healthy instance", lambda: healthy_proxies(consul, "late") and tokens())
    stack.configure(stack.settings | {"serviceLogins": [*stack.settings["serviceLogins"], "mesh/late"]})
    everything = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"], "ingress": [{}], "egress": [{}]}
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "all"}}
    with running(consul, policy | {"spec": everything}):
        assert "add the line consul-cluster:allowOpenMesh: true" in stack.refused()
        assert "- NetworkPolicies are not enforced" in consul_cluster(stack, "status", stack.name, check=None)
    stack.up()
    assert (tokens(), healthy_proxies(consul, "late")) == ([], [])
    books.kubectl("delete", "pod", "late", "--wait=false")


def test_status_reports_a_missing_service_of_the_mesh(stack, consul, books):
    name = pods_service(Naming("consul", E2E_NAMESPACE))
    books.kubectl("delete", "service", name)
    assert f"books/{name} is missing" in consul_cluster(stack, "status", stack.name, check=None)


def test_an_update_removes_entries_and_moves_them_between_the_stack_and_a_team(stack, consul, mesh, books):
    agents = consul.uids()
    apply(mesh, rules("own", allowing("db", "team"), allowing("stock", "team")))
    wait_for("entry", lambda: callers(consul).get("db") == ["team"])
    changes = {
        "intentions": {"db": ["owner"], "store": ["caller"]},
        "configEntries": [],
        "meshNamespaces": ["mesh"],
        "registerPods": False,
        "serviceLogins": ["mesh/db", "mesh/stock", "mesh/store", "mesh/caller"],
    }
    stack.configure(stack.settings | changes)
    stack.up()
    wait_for_event(mesh, "own", "the stack has the entry service-intentions/db")
    wait_for("intentions", lambda: callers(consul) == {"db": ["owner"], "stock": ["team"], "store": ["caller"]})
    assert [consul.api(f"config/service-{kind}") for kind in ("defaults", "resolver", "splitter")] == [[], [], []]
    assert len(books.objects("networkpolicies")) == 2, "the pods that still run must stay closed"
    assert consul.uids() == agents, "an agent was restarted"


def test_the_patch_needs_no_admission_policy(mesh, consul):
    patch = consul.kubectl("get", "configmap", "consul-registration", "--output=jsonpath={.data.mesh-patch}")
    pods = {"store": application("store", port="8080"), "caller": application("caller", IDLE, mesh="store:5432")}
    apply(mesh, *map(account, pods), *(workload("Deployment", each) for each in pods.values()))
    for name in pods:
        mesh.kubectl("patch", "deployment", name, "--patch", patch)
    mesh.kubectl("rollout", "status", "deployment", *pods)
    wait_for("answer", lambda: mesh.run("deployment/caller", *CURL, "127.0.0.1:5432/health") == "ok\n")


def test_the_end_of_the_mesh_removes_its_nodes_the_syncs_and_the_entries_of_teams(stack, consul, mesh):
    def nodes():
        return [
            each["Node"] for each in consul.api("catalog/nodes") if "sync" in each["Node"] or "mesh" in each["Node"]
        ]

    assert nodes()
    off = {"meshNamespaces": [], "teamRules": False, "registerServices": False, "serviceLogins": []}
    # The servers keep the stanza that the mesh has given them, which saves a rolling update.
    kept = {"serverConfig": {"performance": {"enable_xds_load_balancing": False}}}
    stack.configure(stack.settings | off | kept)
    stack.up()
    wait_for("end of the syncs", lambda: not pods_of_syncs(consul))
    assert (nodes(), mesh.objects("services")) == ([], [])
    assert callers(consul) == {"db": ["owner"], "store": ["caller"]}


def test_a_restore_brings_the_entries_of_the_stack_back(stack, consul, tmp_path):
    consul.consul("config", "delete", "-kind=service-intentions", "-name=db")
    consul_cluster(stack, "snapshot", stack.name, tmp_path / "lacking.snap")
    consul_cluster(stack, "restore", stack.name, tmp_path / "lacking.snap", "--yes")
    assert callers(consul) == {"db": ["owner"], "store": ["caller"]}
