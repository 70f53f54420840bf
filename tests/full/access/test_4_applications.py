"""Pods become instances of services by an annotation, and a wrong annotation is refused."""

import json
import re
from typing import Any

import pytest

from tests.support.applications import (
    account,
    admitted,
    application,
    instances,
    sidecar_log,
    tokens_of,
    tried,
    workload,
)
from tests.support.consul import Consul, wait_for
from tests.support.pods import running
from tests.support.sites import UNREADY, explained, http_probe, site
from tests.support.stack import PROJECT_DIR, Stack

KINDS = ("Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")


def test_the_application_of_the_manual_is_gone_before_it_stops(apps: Consul, consul: Consul) -> None:
    (file,) = re.findall(
        r"kubectl -n shop apply -f (\S+)", (PROJECT_DIR / "docs/how-to/addons/applications.md").read_text()
    )
    apps.kubectl("apply", "--filename", str(PROJECT_DIR / file))
    try:
        wait_for("two instances", lambda: len(instances(consul, "web")) == 2)
        first, second = (each["Service"] for each in instances(consul, "web"))
        name, caller = first["Meta"]["pod-name"], second["Meta"]["pod-name"]
        assert (first["Address"], first["Port"]) == (apps.address(name), 8080)
        visible = sidecar_log(apps, name) + json.dumps(apps.objects("pods"))
        assert [token["SecretID"] in visible for token in tokens_of(consul, "web")] == [False, False]

        apps.kubectl("delete", "pod", name, "--wait=false")
        wait_for("deregistration", lambda: first["ID"] not in json.dumps(instances(consul, "web", "")))
        assert apps.run(caller, "curl", "--silent", "--max-time", "2", f"{first['Address']}:8080/health") == "ok\n"
    finally:
        apps.kubectl("delete", "--filename", str(PROJECT_DIR / file))
    wait_for("end of all instances", lambda: not instances(consul, "web", "") and not tokens_of(consul, "web"))


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(
            ("port", value)
            for value in ("", "0", "65536", "080", "80\u00a0", "http", "80,81", "a=80,a=81", "a=80,b=80", "A=1")
        ),
        *(
            ("check", value)
            for value in ("health", ":admin/a", "tcp/health", "http://web/health", ":0/a", "/a b", "/a%zz")
        ),
        *(("tags", value) for value in ("[a, b]", "- a\n- b\n", "a\f, b")),
        *(("meta", value) for value in ("team", "team: shop\n", "a.b=c", "consul-a=b", "a=1, a =2")),
    ],
)
def test_a_bad_value_is_refused_with_its_name(apps: Consul, key: str, value: str) -> None:
    said = tried(apps, application("app", **{"port": "80", key: value}))
    shown = json.dumps(value, ensure_ascii=False)
    assert f"denied request: annotation consul-cluster/{key} = {shown} cannot be used; allowed: " in said


@pytest.mark.parametrize("kind", KINDS)
def test_the_author_of_a_workload_sees_the_message(apps: Consul, kind: str) -> None:
    assert "consul-cluster/port" in tried(apps, workload(kind, application("app", port="http")))
    assert "serviceAccountName = default cannot" in tried(apps, workload(kind, application("default", port="80")))
    assert tried(apps, workload(kind, application("app", port=" 80\n"))).endswith("created (server dry run)\n")


def test_the_longest_meta_is_checked(apps: Consul) -> None:
    """A check that costs too much would be ignored."""
    most = ",".join(f"{'k' * 120}{number}={'v' * 350}" for number in range(61))
    assert "created" in tried(apps, application("app", port="80", meta=f"{most},a=1", check="/a%20b?c=100%"))
    assert "cannot be used" in tried(apps, application("app", port="80", meta=f"{most},{'k' * 120}60=1"))


def test_likely_mistakes_get_a_warning(apps: Consul) -> None:
    assert "consul-cluster/ports is ignored" in tried(apps, application("app", ports="80"))
    misplaced = workload("Deployment", application("app"))
    misplaced["metadata"]["annotations"] = {"consul-cluster/port": "80"}
    assert "the pod template, needs the annotation" in tried(apps, misplaced)
    labelled = application("app")
    labelled["metadata"]["labels"]["consul-cluster/port"] = "80"
    assert "label consul-cluster/port is ignored" in tried(apps, labelled)
    migrated = application("app", port="80")
    migrated["metadata"]["annotations"]["consul.hashicorp.com/connect-inject"] = "true"
    assert "gets no Envoy: use the annotation consul-cluster/mesh" in tried(apps, migrated)
    command = site("app", {"exec": {"command": ["true"]}}, port="http")
    assert "cannot follow the readiness probe of the container main" in tried(apps, workload("Deployment", command))


def test_an_instance_follows_the_readiness_probe_and_explain_says_so(
    stack: Stack, apps: Consul, consul: Consul
) -> None:
    with running(apps, account("site"), site("site", http_probe("/ready"), port="http")):
        assert wait_for("instance", lambda: instances(consul, "site"))[0]["Service"]["Port"] == 8080
        apps.run("site", "touch", UNREADY)
        wait_for("critical instance", lambda: not instances(consul, "site"))
        assert "FAIL  check       the check Readiness probe of main" in explained(stack, "apps/site", check=False)


def test_other_pods_stay_as_they_are(apps: Consul) -> None:
    assert "initContainers" not in admitted(apps, application("app"))
    elsewhere = Consul(apps.kubeconfig, "kube-public")
    assert "initContainers" not in admitted(elsewhere, application("default", port="http"))


def test_the_policy_keeps_a_pod_valid(apps: Consul) -> None:
    def changed(**spec: Any) -> dict[str, Any]:
        made = application("app", port="80")
        return admitted(apps, made | {"spec": made["spec"] | spec})

    assert "lifecycle" not in changed(terminationGracePeriodSeconds=0)["containers"][0]
    short = changed(terminationGracePeriodSeconds=7)
    assert (short["terminationGracePeriodSeconds"], short["containers"][0]["lifecycle"]["preStop"]) == (
        7,
        {"sleep": {"seconds": 3}},
    )
    (container,), hook = application("app")["spec"]["containers"], {"exec": {"command": ["true"]}}
    own = [container | {"name": when.lower(), "lifecycle": {when: hook}} for when in ("preStop", "postStart")]
    hooks = [each["lifecycle"] for each in changed(containers=own)["containers"]]
    assert hooks == [{"preStop": hook}, {"postStart": hook, "preStop": {"sleep": {"seconds": 5}}}]
    assert len(changed(resources={"limits": {"cpu": "100m", "memory": "32Mi"}})["initContainers"]) == 1
    once = changed()
    assert changed(**once) == once
