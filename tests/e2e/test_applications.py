"""Pods become instances of services by an annotation, and keep their place and their locks when clients restart."""

import json
import re
import time
from typing import Any

import pytest

from tests.support.applications import account, admitted, application, instances, tried, unharmed, workload
from tests.support.consul import Consul, wait_for
from tests.support.pods import pod, running
from tests.support.stack import PROJECT_DIR, Stack

KINDS = ("Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")


def sidecar_log(namespace: Consul, name: str) -> str:
    return namespace.kubectl("logs", name, "--all-containers")


def tokens_of(consul: Consul, service: str) -> list[dict[str, Any]]:
    tokens = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return [
        each for each in tokens if each.get("AuthMethod") and each["ServiceIdentities"] == [{"ServiceName": service}]
    ]


def test_the_application_of_the_readme_is_gone_before_it_stops(apps: Consul, consul: Consul) -> None:
    (file,) = re.findall(r"kubectl -n shop apply -f (\S+)", (PROJECT_DIR / "README.md").read_text())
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


def test_tags_metadata_ports_and_a_grpc_check(apps: Consul, consul: Consul) -> None:
    rule = 'traefik.http.routers.a.rule=Host(`a.example`, "b.example")'
    named = application(
        "named", port="http=80,\nadmin=8080\n", check=":8080/health", tags=f"v2\n{rule}\n", meta="team=Zoë, query=a=b"
    )
    named["spec"]["shareProcessNamespace"] = True
    # An agent is the only gRPC server in the image. It has no health service, and says so by gRPC.
    late = "until [ -e /tmp/start ]; do sleep 0.2; done; exec consul agent -dev -client=0.0.0.0"
    grpc = application("grpc", ["sh", "-c", late], port="8502", check="grpc")
    with running(apps, account("named"), account("grpc"), workload("StatefulSet", named), grpc):
        service = wait_for("instance", lambda: instances(consul, "named"))[0]["Service"]
        assert (service["Port"], service["Tags"]) == (80, ["v2", rule])
        assert service["Meta"] == {"team": "Zoë", "query": "a=b", "pod-name": "named-0", "k8s-namespace": "apps"}
        lookup = ("nslookup", "-type=srv", "named.service.admin.port.consul", "127.0.0.1:8600")
        wait_for("port in DNS", lambda: " 8080 " in consul.run("consul-0", *lookup))
        # The check is critical all the time, and the log has each reason.
        wait_for("refused connection", lambda: "connection refused" in sidecar_log(apps, "grpc"))
        apps.run("grpc", "sh", "-c", "touch /tmp/start")
        wait_for("answer by gRPC", lambda: "code = Unimplemented" in sidecar_log(apps, "grpc"))
        apps.run("named-0", "sh", "-c", "rm /tmp/health")
        wait_for("critical instance", lambda: not instances(consul, "named"), 15)
    assert instances(consul, "named", "") == []


def test_a_job_logs_in_again_and_completes(apps: Consul, consul: Consul) -> None:
    work = ["sh", "-c", "httpd -p 8080; until [ -e /tmp/done ]; do sleep 0.2; done"]
    with running(apps, account("batch"), workload("Job", application("batch", work, port="8080"))):
        wait_for("instance", lambda: instances(consul, "batch"))
        (token,) = tokens_of(consul, "batch")
        consul.consul("acl", "token", "delete", f"-accessor-id={token['AccessorID']}")
        # A client knows a token for up to 30 s more.
        wait_for("new token", lambda: tokens_of(consul, "batch"))
        apps.run("job/batch", "sh", "-c", "(sleep 1; touch /tmp/done) >/dev/null 2>&1 &")
        apps.kubectl("wait", "job/batch", "--for=condition=Complete")
        assert (instances(consul, "batch", ""), tokens_of(consul, "batch")) == ([], [])


def test_a_pod_starts_although_it_reaches_nothing(apps: Consul, consul: Consul) -> None:
    closed = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "closed"},
        "spec": {"podSelector": {"matchLabels": {"app": "early"}}, "policyTypes": ["Egress"]},
    }
    early = application("early", port="8080")
    # Until the network knows the new pod, it may let packets pass.
    early["spec"]["initContainers"] = [early["spec"]["containers"][0] | {"name": "wait", "command": ["sleep", "3"]}]
    with running(apps, closed, account("early"), early):
        wait_for("message", lambda: "Cannot read" in sidecar_log(apps, "early"))
        apps.kubectl("delete", "networkpolicy", "closed")
        wait_for("instance", lambda: instances(consul, "early"))


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(
            ("port", value)
            for value in ("", "0", "65536", "080", "80\u00a0", "http", "80,81", "a=80,a=81", "a=80,b=80", "A=1")
        ),
        *(("check", value) for value in ("health", "tcp/health", "http://web/health", ":0/a", "/a b")),
        *(("tags", value) for value in ("[a, b]", "- a\n- b\n", "a\f, b")),
        *(("meta", value) for value in ("team", "team: shop\n", "a.b=c", "consul-a=b")),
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


def test_likely_mistakes_get_a_warning(apps: Consul) -> None:
    assert "consul-cluster/ports is ignored" in tried(apps, application("app", ports="80"))
    misplaced = workload("Deployment", application("app"))
    misplaced["metadata"]["annotations"] = {"consul-cluster/port": "80"}
    assert "the pod template, needs the annotation" in tried(apps, misplaced)


def test_other_pods_stay_as_they_are(apps: Consul) -> None:
    assert "initContainers" not in admitted(apps, application("app"))
    elsewhere = Consul(apps.kubeconfig, "kube-public")
    assert "initContainers" not in admitted(elsewhere, application("default", port="http"))


def test_the_policy_keeps_a_pod_valid(apps: Consul) -> None:
    def changed(**spec: Any) -> dict[str, Any]:
        made = application("app", port="80")
        return admitted(apps, made | {"spec": made["spec"] | spec})

    assert "lifecycle" not in changed(terminationGracePeriodSeconds=0)["containers"][0]
    assert changed(terminationGracePeriodSeconds=1)["terminationGracePeriodSeconds"] == 6
    (container,), hook = application("app")["spec"]["containers"], {"exec": {"command": ["true"]}}
    own = [container | {"name": when.lower(), "lifecycle": {when: hook}} for when in ("preStop", "postStart")]
    hooks = [each["lifecycle"] for each in changed(containers=own)["containers"]]
    assert hooks == [{"preStop": hook}, {"postStart": hook, "preStop": {"sleep": {"seconds": 5}}}]
    assert len(changed(resources={"limits": {"cpu": "100m", "memory": "32Mi"}})["initContainers"]) == 1
    once = changed()
    assert changed(**once) == once


def test_an_address_leads_to_one_client_and_locks_survive_its_restart(
    stack: Stack, apps: Consul, consul: Consul
) -> None:
    outputs = stack.outputs()
    files = {"ca.pem": outputs["caCertificate"], "token": consul.token}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "holder"}, "stringData": files}
    environment = {
        "CONSUL_HTTP_ADDR": outputs["clientAddress"],
        "CONSUL_CACERT": "/access/ca.pem",
        "CONSUL_HTTP_TOKEN_FILE": "/access/token",
    }
    volumes = {"/access": {"secret": {"secretName": "holder"}}}
    holder = pod("holder", ["consul", "lock", "holder", "echo held; sleep 1000"], env=environment, volumes=volumes)
    ask = "sed 's/^/X-Consul-Token: /' /access/token | curl -sk -H @- $CONSUL_HTTP_ADDR/v1/agent/self"
    with running(apps, secret, holder):
        wait_for("lock", lambda: "held" in apps.kubectl("logs", "holder"))
        answers = apps.run("holder", "sh", "-c", f"for _ in $(seq 20); do {ask}; echo; done").splitlines()
        assert len({json.loads(answer)["Config"]["NodeName"] for answer in answers}) == 1
        before = consul.consul("kv", "get", "-detailed", "holder/.lock")
        with unharmed(consul, apps):
            consul.kubectl("rollout", "restart", "statefulset/consul-client")
            consul.kubectl("rollout", "status", "statefulset/consul-client")
            time.sleep(5)
        assert consul.consul("kv", "get", "-detailed", "holder/.lock") == before
    wait_for("one registration for each pod", lambda: len(instances(consul, "app", "")) == 3)
    consul.consul("kv", "delete", "-recurse", "holder")
