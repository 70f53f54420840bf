"""The policies for pods that register by an annotation: docs/how-to/addons/applications.md."""

import json

import pytest

from tests.support.annotation_cases import META_CASES, PORT_CASES, REFUSED_ON_PODS, TAG_CASES, pairs
from tests.support.applications import account, application, workload
from tests.support.consul import Consul, wait_for
from tests.support.sites import site


@pytest.mark.parametrize(("key", "value"), pairs(REFUSED_ON_PODS))
def test_a_bad_value_is_refused_with_its_name(apps, key, value):
    said = apps.refusal(application("app", **{"port": "80", key: value}))
    assert f"annotation consul-cluster/{key} = {json.dumps(value, ensure_ascii=False)} cannot be used" in said


@pytest.mark.parametrize(("key", "cases"), [("port", PORT_CASES), ("tags", TAG_CASES), ("meta", META_CASES)])
def test_what_the_sidecar_can_read_is_accepted(apps, key, cases):
    for text, _ in cases:
        assert apps.sidecars(application("app", **{"port": "80", key: text})) == ["register"]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"])
def test_the_author_of_a_workload_sees_the_message(apps, kind):
    assert "consul-cluster/port" in apps.refusal(workload(kind, application("app", port="http")))
    assert "serviceAccountName = default cannot" in apps.refusal(workload(kind, application("default", port="80")))
    assert apps.warnings(workload(kind, application("app", port=" 80\n"))) == ""


def test_no_pod_gets_the_name_of_an_external_service(kubernetes, apps):
    kubernetes.apply("apps", account("billing"))
    assert "externalServices reserves it" in apps.refusal(application("billing", port="80"))


def test_the_longest_meta_is_checked(apps):
    """A check that costs too much would be ignored."""
    most = ",".join(f"{'k' * 120}{number}={'v' * 350}" for number in range(61))
    assert apps.refusal(application("app", port="80", meta=f"{most},a=1", check="/a%20b?c=100%")) == ""
    assert "cannot be used" in apps.refusal(application("app", port="80", meta=f"{most},{'k' * 120}60=1"))


def test_likely_mistakes_get_a_warning(apps):
    assert "consul-cluster/ports is ignored" in apps.warnings(application("app", ports="80"))
    misplaced = workload("Deployment", application("app"))
    misplaced["metadata"]["annotations"] = {"consul-cluster/port": "80"}
    assert "the pod template, needs the annotation" in apps.warnings(misplaced)
    labelled = application("app")
    labelled["metadata"]["labels"]["consul-cluster/port"] = "80"
    assert "label consul-cluster/port is ignored" in apps.warnings(labelled)
    migrated = application("app", port="80")
    migrated["metadata"]["annotations"]["consul.hashicorp.com/connect-inject"] = "true"
    assert "gets no Envoy" in apps.warnings(migrated)


def test_a_probe_that_consul_cannot_follow_is_refused_but_a_running_workload_can_replace_its_pods(apps):
    command = site("app", {"exec": {"command": ["true"]}}, port="http")
    for made in (command, workload("Deployment", command)):
        assert "Consul would send traffic to a pod that is not ready" in apps.refusal(made)
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "app", "uid": "1"}
    assert apps.sidecars(command | {"metadata": command["metadata"] | {"ownerReferences": [owner]}}) == ["register"]
    assert apps.refusal(site("app", {"exec": {"command": ["true"]}}, port="http", check="tcp")) == ""


def test_other_pods_stay_as_they_are(kubernetes, apps):
    assert apps.sidecars(application("app")) == []
    kubernetes.apply("elsewhere", account("default"))
    answer = kubernetes.dry_run("elsewhere", application("default", port="http"))
    assert "initContainers" not in answer.object["spec"]


def test_the_policy_keeps_a_pod_valid(apps):
    def changed(**spec):
        made = application("app", port="80")
        return apps.admitted(made | {"spec": made["spec"] | spec})["spec"]

    assert "lifecycle" not in changed(terminationGracePeriodSeconds=0)["containers"][0]
    short = changed(terminationGracePeriodSeconds=7)
    assert short["terminationGracePeriodSeconds"] == 7
    assert short["containers"][0]["lifecycle"]["preStop"] == {"sleep": {"seconds": 3}}
    (container,), hook = application("app")["spec"]["containers"], {"exec": {"command": ["true"]}}
    own = [container | {"name": when.lower(), "lifecycle": {when: hook}} for when in ("preStop", "postStart")]
    hooks = [each["lifecycle"] for each in changed(containers=own)["containers"]]
    assert hooks == [{"preStop": hook}, {"postStart": hook, "preStop": {"sleep": {"seconds": 5}}}]
    assert len(changed(resources={"limits": {"cpu": "100m", "memory": "32Mi"}})["initContainers"]) == 1
    once = changed()
    assert changed(**once) == once


@pytest.mark.parametrize("meshed", ["true", "false"], ids=["mesh", "plain"])
@pytest.mark.parametrize("server_side", ["true", "false"], ids=["server", "client"])
def test_a_pod_can_be_applied_again(kubernetes, meshed, server_side):
    kubectl, made = Consul(kubernetes.kubeconfig, "mesh").kubectl, application("app", port="8080", mesh=meshed)
    made["metadata"]["name"] = f"applied-{meshed}-{server_side}"
    first = made["spec"]["containers"][0] | {"name": "first", "command": ["true"]}
    made["spec"] |= {"initContainers": [first], "volumes": [{"name": "own", "emptyDir": {}}]}
    for _ in range(2):
        pod = kubectl("apply", f"--server-side={server_side}", "--filename=-", "--output=json", stdin=json.dumps(made))
    spec = json.loads(pod)["spec"]
    assert (len(spec["initContainers"]), spec["terminationGracePeriodSeconds"]) == (3 if meshed == "true" else 2, 30)


def test_a_setting_fits_the_sidecar_into_a_limit_range(kubernetes, bank):
    least, most = {"cpu": "50m", "memory": "64Mi"}, {"cpu": "400m", "memory": "64Mi"}
    limits = [{"type": "Container", "min": least, "max": most, "maxLimitRequestRatio": {"cpu": "8"}}]
    limit_range = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "limits"}, "spec": {"limits": limits}}
    kubernetes.apply("bank", limit_range)
    large, fitting = application("app"), application("app", port="80")
    large["spec"]["containers"][0]["resources"] = {"limits": {"cpu": "1"}}
    fitting["spec"]["containers"][0]["resources"] = {"requests": least, "limits": most}
    wait_for("the LimitRange", lambda: "maximum cpu usage" in bank.refusal(large))
    assert bank.sidecars(fitting) == ["register"]
