"""No server stops unless its new pod can start, each wait names its cause, and one command repairs a server."""

import json
import re
import shlex

import pytest

from tests.support.consul import server_names, wait_for
from tests.support.operations import consul_cluster
from tests.support.others import mutating, patch, policy, problems, wait_without_problems
from tests.support.ways import automated
from tests.support.writes import writes
from tools import toolchain

IS_SERVER = 'object.metadata.?labels[?"app.kubernetes.io/component"].orValue("") == "server"'

# It restarts the servers, and replaces no ConfigMap.
RESTART = {"serverResources": {"requests": {"cpu": "110m", "memory": "128Mi"}}}


@pytest.fixture(autouse=True)
def _kept(stack, consul):
    consul.consul("kv", "put", "kept", "value")
    yield
    consul.wait_healthy()
    assert {consul.consul("kv", "get", "-stale", "kept", pod=server) for server in server_names(3)} == {"value\n"}
    wait_without_problems(stack)


def check_refused(stack, consul, reason, change=RESTART):
    servers = consul.uids("server")
    with stack.configured(stack.settings | change):
        for printed in (" ".join(stack.preview(check=False).split()), stack.refused()):
            assert re.search(f"No server was stopped.*{reason}", printed), printed
    assert consul.uids("server") == servers


def test_a_policy_that_refuses_new_servers_stops_the_update(stack, consul):
    with policy(consul, "Validating", ["pods"], IS_SERVER, validations=[{"expression": "false", "message": "no team"}]):
        wait_for("the policy", lambda: re.search("would refuse a server's new pod: .*no team", problems(stack)))
        check_refused(stack, consul, "no team")
    stack.up()


def test_a_quota_stops_the_update_only_if_the_new_servers_do_not_fit(stack, consul):
    # The agents request 450m. One more server of 300m would fit, but not three in place of the old ones.
    consul.kubectl("create", "quota", "team", "--hard=requests.cpu=1")
    larger = {"serverResources": {"requests": {"cpu": "300m", "memory": "128Mi"}}}
    try:
        wait_for("the quota's usage", lambda: consul.objects("quota")[0]["status"].get("used"))
        check_refused(stack, consul, "The quota team has no room", larger)
        # A dry run of one more server fails, but each new server frees as much as it needs.
        used = consul.objects("quota")[0]["status"]["used"]["requests.cpu"]
        patch(consul, "quota/team", {"spec": {"hard": {"requests.cpu": used}}})
        with stack.configured(stack.settings | {"logLevel": "warn"}):
            stack.preview()
    finally:
        consul.kubectl("delete", "quota", "team")
    stack.up()


def test_a_node_without_room_stops_the_update(stack, consul):
    huge = {"serverResources": {"requests": {"cpu": "100m", "memory": "900Gi"}}}
    check_refused(stack, consul, "node-3 has too little free memory", huge)
    with consul.cordoned(["node-2"]):
        wait_for("the taint", lambda: "server consul-1: node-2 has the taint" in problems(stack))
        check_refused(stack, consul, "server consul-1: node-2 has the taint node.kubernetes.io/unschedulable")
        with stack.configured(stack.settings | RESTART | {"allowDegraded": True}):
            assert "warning: No node would take" in stack.preview()
        tolerating = {"tolerations": [{"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}]}
        with stack.configured(stack.settings | tolerating):
            assert "No node would take" not in stack.preview()
    stack.up()


def test_a_pod_without_its_label_stops_the_update(stack, consul):
    consul.kubectl("label", "pod", "consul-1", "app.kubernetes.io/component-")
    try:
        command = re.search(r"consul-1 has lost a label.* Run kubectl (.*)", problems(stack))[1]
        check_refused(stack, consul, "consul-1 has lost a label")
    finally:
        consul.kubectl("label", "--overwrite", "pod", "consul-1", "app.kubernetes.io/component=server")
    assert "not labeled" in consul.kubectl(*command.split())
    stack.up()


def test_a_finalizer_is_named_before_a_restart(stack, consul):
    patch(consul, "pod/consul-2", {"metadata": {"finalizers": ["example.com/member"]}})
    try:
        with stack.configured(stack.settings | RESTART):
            assert "warning: The pod consul-2 has the finalizer example.com/member" in stack.preview()
        consul.kubectl("delete", "pod", "consul-2", "--wait=false")
        command = re.search(r"consul-2 has the finalizer .* run kubectl (.*)", problems(stack))[1]
        consul.kubectl(*shlex.split(command))
    finally:
        consul.kubectl("patch", "pod/consul-2", '--patch={"metadata": {"finalizers": null}}', check=False)


def test_a_missing_secret_stops_an_update_that_does_not_restore_it(stack, consul):
    servers = consul.uids("server")
    consul.kubectl("delete", "secret", "consul-gossip")
    with stack.configured(stack.settings | RESTART):
        stack.preview()
        assert "The Secret consul-gossip is missing" in stack.refused("--refresh=false")
    stack.up()
    assert consul.uids("server") == servers


@pytest.mark.parametrize("kind", ["claim", "volume"])
def test_storage_that_is_being_deleted_stops_the_update_and_is_replaced(stack, consul, kind):
    claim, volume = "persistentvolumeclaim/data-consul-1", f"persistentvolume/{consul.namespace}-data-consul-1"
    servers, node_id = consul.uids("server"), consul.run("consul-1", "cat", "/consul/data/node-id")
    consul.kubectl("delete", claim if kind == "claim" else volume, "--wait=false")
    assert re.search(f"The {kind} .*data-consul-1 is being deleted", problems(stack))
    check_refused(stack, consul, "data-consul-1 is being deleted", {"logLevel": "warn"})
    assert "is being deleted" in stack.preview("--expect-no-changes")
    # The steps of docs/how-to/operations/recover.md, Replace a deleted claim or volume.
    patch(consul, volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    consul.kubectl("delete", "statefulset", "consul", "--cascade=orphan")
    consul.kubectl("delete", "pod/consul-1", claim)
    if kind == "claim":
        consul.kubectl("patch", volume, "--type=json", '--patch=[{"op": "remove", "path": "/spec/claimRef/uid"}]')
    else:
        consul.kubectl("wait", "--for=delete", volume)
    stack.up()
    assert consul.run("consul-1", "cat", "/consul/data/node-id") == node_id
    assert {name for name, uid in consul.uids("server").items() if uid != servers[name]} == {"consul-1"}


def test_the_program_runs_the_check_again_before_it_restores_the_agents_config_map(stack, consul):
    servers = consul.uids("server")
    consul.kubectl("delete", "configmap", stack.outputs()["configMapName"])
    with consul.without("consul-0"), stack.updating() as update:
        wait_for("the cause", lambda: "waits: consul-0 is not a healthy voter" in stack.update_log.read_text(), 90)
        assert update.wait(240) != 0
    assert "Not every server is a healthy voter" in stack.update_log.read_text()
    assert {name for name, uid in consul.uids("server").items() if uid != servers[name]} == {"consul-0"}
    stack.up()


def test_an_update_without_kubectl_says_what_it_has_not_checked(stack, consul):
    printed = " ".join(automated(stack, "preview").stdout.split())
    subjects = "nodes, IngressClasses, the cluster's volumes and addresses, the objects that settings name"
    assert f"Not checked: {subjects}. The reason: kubectl is" in printed
    with stack.configured(stack.settings | RESTART):
        assert "Not checked: whether the servers' new pods can start" in automated(stack, "preview").stdout


def test_restored_services_with_other_addresses_are_repaired(stack, consul):
    services = [
        each for each in consul.objects("services", "--show-managed-fields") if each["spec"]["clusterIP"] != "None"
    ]
    for service in services:
        del service["status"], service["spec"]["clusterIP"], service["spec"]["clusterIPs"]
        del service["metadata"]["uid"], service["metadata"]["resourceVersion"]
    backup = json.dumps({"apiVersion": "v1", "kind": "List", "items": services})
    consul.kubectl("delete", "--filename=-", stdin=backup)
    consul.kubectl("create", "--filename=-", stdin=backup)
    # A backup has no finished Job, and all pods are new.
    consul.kubectl("delete", "jobs", "--all")
    old = {*consul.uids().values()}
    consul.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
    wait_for("new pods", lambda: len({*consul.uids().values()} - old) == len(old), 180)
    assert "Services differ too. This happens after a restore" in problems(stack)
    assert "Restarted the agents that advertised an old address" in stack.up()
    stack.preview("--expect-no-changes")


@pytest.mark.parametrize(
    ("condition", "probe", "reason"),
    [
        ('"job-name" in object.metadata.labels', "", "keeps running after the script"),
        (IS_SERVER, 'readinessProbe: Object.spec.containers.readinessProbe{exec: Object.spec.containers.readinessProbe.exec{command: ["false"]}},', "is not ready"),  # noqa: E501
    ],
    ids=["Job", "server"],
)  # fmt: skip
def test_a_container_that_admission_adds_is_named_within_a_minute(stack, consul, condition, probe, reason):
    container = f"""Object.spec.containers{{name: "proxy", image: "{toolchain.CONSUL_IMAGE}", {probe}
        command: ["sh", "-c", "trap exit TERM; sleep infinity & wait"],
        securityContext: object.spec.containers[0].securityContext}}"""
    patches = f'[JSONPatch{{op: "add", path: "/spec/containers/-", value: {container}}}]'

    def injected():
        return [pod["metadata"]["name"] for pod in consul.objects("pods") if len(pod["spec"]["containers"]) > 1]

    with stack.configured(stack.settings | RESTART):
        with mutating(consul, ["pods"], condition, patches), stack.updating():
            wait_for("a pod with the container", injected, 120)
            wait_for("the cause", lambda: f"the container proxy, which {reason}" in stack.update_log.read_text(), 60)
        consul.kubectl("delete", "pods", *injected())
    stack.up()


def test_one_command_repairs_a_server_that_crashes(stack, consul):
    def repair(server, check):
        return consul_cluster(stack, "repair", stack.name, server, "--yes", check=check)

    consul.run(
        "consul-1", "sh", "-c", "dd if=/dev/zero of=/consul/data/raft/wal/wal-meta.db bs=4096 count=2 conv=notrunc"
    )
    with writes(stack, consul):
        consul.kubectl("delete", "pod", "consul-1")
        wait_for("the advice", lambda: f"consul-cluster repair {stack.name} consul-1" in problems(stack), 120)
        assert "1 of 3 voters are healthy and have the data, and a quorum needs 2" in repair("consul-0", False)
        assert "it has consul-0, consul-1, consul-2" in repair("consul-7", False)
        assert "consul-1 votes again" in repair("consul-1", True)
    assert "old-data" not in consul.run("consul-1", "ls", "/consul/data")


def test_a_leader_that_runs_is_repaired_too(stack, consul):
    consul.lead("consul-2")
    with writes(stack, consul):
        assert "consul-2 votes again" in consul_cluster(stack, "repair", stack.name, "consul-2", "--yes")
    # As after an interruption while the command waited for the vote.
    servers = consul.uids("server")
    consul.run("consul-2", "mkdir", "/consul/data/old-data-1")
    assert "was interrupted" in consul_cluster(stack, "repair", stack.name, "consul-2", "--yes")
    assert ("old-data" in consul.run("consul-2", "ls", "/consul/data"), consul.uids("server")) == (False, servers)
