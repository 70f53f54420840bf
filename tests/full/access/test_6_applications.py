"""Pods become instances of services by an annotation, and keep their place and their locks when clients restart."""

import json
import re
import time

import pytest

from tests.support.applications import account, application, instances, sidecar_log, tokens_of, unharmed, workload
from tests.support.consul import Consul, wait_for
from tests.support.pods import pod, running
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR, Stack

pytestmark = pytest.mark.usefixtures("change")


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


def test_tags_metadata_ports_and_a_grpc_check(stack: Stack, apps: Consul, consul: Consul) -> None:
    rule = 'traefik.http.routers.a.rule=Host(`a.example`, "b.example")'
    tagged = application(
        "tagged", port="http=80,\nadmin=8080\n", check=":8080/health", tags=f"v2\n{rule}\n", meta="team=Zoë, query=a=b"
    )
    tagged["spec"]["shareProcessNamespace"] = True
    # An agent is the only gRPC server in the image. It has no health service, and says so by gRPC.
    late = "until [ -e /tmp/start ]; do sleep 0.2; done; exec consul agent -dev -client=0.0.0.0"
    grpc = application("grpc", ["sh", "-c", late], port="8502", check="grpc")
    with running(apps, account("tagged"), account("grpc"), workload("StatefulSet", tagged), grpc):
        service = wait_for("instance", lambda: instances(consul, "tagged"))[0]["Service"]
        assert (service["Port"], service["Tags"]) == (80, ["v2", rule])
        assert service["Meta"] == {"team": "Zoë", "query": "a=b", "pod-name": "tagged-0", "k8s-namespace": "apps"}
        lookup = ("nslookup", "-type=srv", "tagged.service.admin.port.consul", "127.0.0.1:8600")
        wait_for("port in DNS", lambda: " 8080 " in consul.run("consul-0", *lookup))
        # The check is critical all the time, and the log has each reason.
        wait_for("refused connection", lambda: "connection refused" in sidecar_log(apps, "grpc"))
        apps.run("grpc", "sh", "-c", "touch /tmp/start")
        wait_for("answer by gRPC", lambda: "code = Unimplemented" in sidecar_log(apps, "grpc"))
        apps.run("tagged-0", "sh", "-c", "rm /tmp/health")
        wait_for("critical instance", lambda: not instances(consul, "tagged"))
        assert "FAIL  check" in explained(stack, "apps/tagged-0", check=False)
    assert instances(consul, "tagged", "") == []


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


def test_a_preview_warns_if_pods_have_the_name_of_a_new_external_service(stack, apps):
    with stack.configured(stack.settings | {"externalServices": {"app": ["192.168.0.9:80"]}}):
        assert "externalServices.app: pods use this name too" in stack.preview()
