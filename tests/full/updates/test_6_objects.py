"""The objects of the small stack are deleted, changed by hand, and changed by admission. Its state lists them."""

import json
import re
import shlex
from base64 import b64decode, b64encode
from unittest import mock

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.others import mutating, patch, problems, wait_without_problems

# test_4_servers.py deletes a claim, and test_2_namespaces.py the namespace.
WITH_DATA = ("Namespace", "PersistentVolume", "PersistentVolumeClaim")

OTHER_NAME = {"app.kubernetes.io/name": "other"}
OTHER_LABEL = {"metadata": {"labels": OTHER_NAME}}
BY_HAND = {
    "Ingress": {"spec": {"rules": [{"host": "other.localhost"}]}},
    "NetworkPolicy": {"spec": {"podSelector": {"matchLabels": OTHER_NAME}}},
    "PodDisruptionBudget": {"spec": {"selector": {"matchLabels": OTHER_NAME}}},
    "Service": {"spec": {"selector": OTHER_NAME}},
    "ServiceAccount": {"automountServiceAccountToken": True},
    "StatefulSet": {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 31}}}},
}


@pytest.fixture(scope="module")
def stack(small):
    return small


@pytest.fixture(scope="module")
def consul(cluster, stack):
    consul = Consul(cluster.kubeconfig, stack.settings["namespace"], stack.outputs()["managementToken"])
    consul.consul("kv", "put", "kept", "value")
    return consul


@pytest.fixture(autouse=True)
def _repaired(stack, consul):
    yield
    wait_for("the data", lambda: consul.consul("kv", "get", "kept") == "value\n")
    wait_without_problems(stack)


def objects(stack):
    """Return the objects in the state by `Kind name`. This is quicker than an export."""
    resources = json.loads(stack.state.read_text())["checkpoint"]["latest"]["resources"]
    own = (each for each in resources if each["type"].startswith("kubernetes:") and not each["type"].endswith("Patch"))
    return {f"{each['outputs']['kind']} {each['urn'].rpartition('::')[2]}": each["outputs"] for each in own}


def kinds(stack):
    return sorted({each["kind"] for each in objects(stack).values()})


def reference(subject):
    return f"{subject['kind']}/{subject['metadata']['name']}"


def contents(consul, subject):
    live = json.loads(consul.kubectl("get", reference(subject), "--output=json"))
    kept = {key: value for key, value in live.items() if key not in ("metadata", "status")}
    # Nobody can edit the data of an immutable object, and that of consul-health changes whenever the checks run.
    kept = {"kind": live["kind"], "immutable": True} if live.get("immutable") else kept
    return kept | {"labels": live["metadata"]["labels"]}


def check_deleted(stack, consul, names):
    subjects = [objects(stack)[name] for name in names]
    consul.kubectl("delete", *map(reference, subjects))
    # Without any agent, the status names the problems in an error, and prints no JSON.
    status = consul_cluster(stack, "status", stack.name, check=False)
    missing = set(re.findall(r"The (\S+) (\S+) is missing: run pulumi up", status))
    stack.up()
    # Platforms delete finished Jobs, and nothing needs them.
    assert missing == {(each["kind"], each["metadata"]["name"]) for each in subjects if each["kind"] != "Job"}
    consul.kubectl("get", *(reference(objects(stack)[name]) for name in names))


def test_deleted_objects_are_named_and_restored_without_a_restart_of_the_server(stack, consul):
    def addresses():
        return [
            consul.kubectl("get", "service", agent, "--output=jsonpath={.spec.clusterIP}")
            for agent in ("consul-0", "consul-client-0")
        ]

    before = consul.uids("server"), addresses()
    later = (*WITH_DATA, "ConfigMap", "Job", "StatefulSet")
    names = [name for name, subject in objects(stack).items() if subject["kind"] not in later]
    assert len(names) > 15
    check_deleted(stack, consul, names)
    assert (consul.uids("server"), addresses()) == before


def test_deleted_workloads_and_config_maps_are_named_and_restored(stack, consul):
    assert "is locked" in consul.kubectl("delete", "configmap/consul-lock", check=False)
    names = [name for name, subject in objects(stack).items() if subject["kind"] in ("ConfigMap", "Job", "StatefulSet")]
    names.remove("ConfigMap consul-lock")
    check_deleted(stack, consul, names)


def test_deleted_secrets_come_back_after_a_refresh(stack, consul):
    secrets = ["consul", "consul-client"]
    before = [consul.secret(name) for name in secrets]
    consul.kubectl("delete", "secrets", *secrets)
    stack.pulumi("refresh", "--yes", "--skip-preview")
    found = problems(stack)
    assert f"The Secret {secrets[0]} is missing" in found
    assert "pulumi refresh has found" in found
    stack.pulumi("up", "--yes")
    assert [name for name, files in zip(secrets, before, strict=True) if consul.secret(name) != files] == []


def test_an_update_during_a_deletion_is_refused(stack, consul):
    # The server can stop before the preview looks. The finalizer keeps its pod, and so its StatefulSet.
    patch(consul, "pod/consul-0", {"metadata": {"finalizers": ["example.com/hold"]}})
    try:
        # As `pulumi destroy` deletes it.
        consul.kubectl("delete", "statefulset", "consul", "--cascade=foreground", "--wait=false")
        assert "The StatefulSet consul is being deleted" in stack.preview(check=False)
    finally:
        patch(consul, "pod/consul-0", {"metadata": {"finalizers": None}})
    consul.kubectl("wait", "--for=delete", "statefulset/consul", "--timeout=180s", timeout=200)
    stack.up()


def edit_of(subject):
    if subject["kind"] == "Secret" and "data" in subject:
        # The kubelet would give broken files to the agents, and take up to 90 s to replace them again.
        return {"data": {key: b64encode(b64decode(value) + b"\n").decode() for key, value in subject["data"].items()}}
    if subject["kind"] == "ConfigMap" and "data" in subject:
        return {"data": dict.fromkeys(subject["data"], json.dumps({"advertise_addr": "127.0.0.2"}))}
    return BY_HAND.get(subject["kind"], OTHER_LABEL)


def restore_selectors(consul, found):
    """Run the commands that the status has advised for selectors, and return their number."""
    commands = re.findall(r"has a selector to which .* run kubectl (.*)", found)
    for command in commands:
        consul.kubectl(*shlex.split(command))
    return len(commands)


# Beside the other edits, a changed gossip key would look like another cluster, and a new pod would get a wrong address.
@pytest.mark.parametrize("kind", ["all others", "Secret", "StatefulSet"])
def test_objects_that_are_changed_by_hand_are_named_and_restored(stack, consul, kind):
    # Kubernetes lets nobody change what a Job does.
    edited = {*kinds(stack)} - {"Secret", "StatefulSet", "Job"} if kind == "all others" else {kind}
    subjects = {name: each for name, each in objects(stack).items() if each["kind"] in edited}
    before, servers = {name: contents(consul, each) for name, each in subjects.items()}, consul.uids("server")
    for name, subject in subjects.items():
        patch(consul, reference(subject), edit_of(before[name]))
    found = problems(stack)
    assert [
        name
        for name, each in subjects.items()
        if not re.search(f"{each['kind']} {each['metadata']['name']} (was changed by|has a selector)", found)
    ] == []
    # The selector of consul-deny is empty, so any change adds to it.
    assert restore_selectors(consul, found) == ("NetworkPolicy" in edited)
    # With a preview, and with force only if the status advises it.
    forced = {"PULUMI_K8S_ENABLE_PATCH_FORCE": "true"} if "PULUMI_K8S_ENABLE_PATCH_FORCE=true" in found else {}
    with mock.patch.dict(stack.environment, forced):
        stack.pulumi("up", "--yes")
    restored = objects(stack)
    # The comparison would print the Secrets.
    assert [name for name in subjects if contents(consul, restored[name]) != before[name]] == []
    assert kind == "StatefulSet" or consul.uids("server") == servers


def test_the_advised_command_takes_fields_back_from_another_program(stack, consul, monkeypatch):
    patch(consul, "service/consul-dns", BY_HAND["Service"], "--field-manager=dashboard")
    assert re.search("consul-dns was changed by dashboard, in spec.selector.*: run PULUMI_K8S_ENABLE_", problems(stack))
    monkeypatch.setitem(stack.environment, "PULUMI_K8S_ENABLE_PATCH_FORCE", "true")
    stack.up()


def test_updates_work_while_admission_changes_every_object(stack, consul):
    resources = [f"{kind.lower()}s".replace("ys", "ies").replace("sss", "sses") for kind in kinds(stack)]
    patches = """[JSONPatch{op: "add", path: "/metadata/labels/app.kubernetes.io~1name", value: "rewritten"}]
        + (object.kind in ["StatefulSet", "Job"]
            ? [JSONPatch{op: "add", path: "/spec/template/spec/containers/0/resources/requests/cpu", value: "250m"}]
            : [])"""
    # A Secret's patch has no labels, and Kubernetes would refuse another template for a Job that exists.
    condition = 'has(object.metadata.labels) && (object.kind != "Job" || request.operation == "CREATE")'
    with mutating(consul, resources, condition, patches):
        touch = ("annotate", "--overwrite", "--output=json", "statefulset/consul", "example.com/touched=1")
        wait_for("the policy", lambda: "rewritten" in consul.kubectl(*touch, "--dry-run=server"))
        namespaced = [each for each in objects(stack).values() if "namespace" in each["metadata"]]
        consul.kubectl("annotate", *map(reference, namespaced), "example.com/touched=1")
        stack.up()
        agents = consul.uids()
        assert "This update restarts" not in stack.preview()
        stack.up()
        assert consul.uids() == agents
    stack.up()
    stack.preview("--expect-no-changes")
