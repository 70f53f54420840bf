"""Traefik's Gateway in front of the web UI, and of an API gateway. The manual's examples run as they are."""

import json
import re

import pytest
import yaml

from tests.support.applications import account
from tests.support.consul import Consul, wait_for
from tests.support.gateways import echo, tls_secret
from tests.support.mesh import CURL
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.stack import PROJECT_DIR
from tools import toolchain

PORT = 8443
UI = "consul.example.com"


def example(page, word):
    blocks = re.findall("```yaml(.*?)```", (PROJECT_DIR / "docs/how-to" / page).read_text(), re.DOTALL)
    (block,) = [block for block in blocks if word in block]
    return yaml.safe_load(block)


SETTINGS = {key.partition(":")[2]: value for key, value in example("own-cluster.md", "uiGateway")["config"].items()}


def named(version, kind, name, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


@pytest.fixture(scope="module")
def refusal(stack):
    """Return what the preview says while Kubernetes has no Gateway API."""
    with stack.configured(stack.settings | SETTINGS):
        return " ".join(stack.preview(check=False).split())


@pytest.fixture(scope="module")
def edge(cluster, refusal):
    """Yield the namespace of Traefik, of its Gateway `public`, and of the pod `visitor`."""
    edge, api = Consul(cluster.kubeconfig, "edge"), "gateway.networking.k8s.io/v1"
    edge.kubectl("apply", "--server-side", f"--filename={toolchain.part_folder('gateway-api')}")
    edge.kubectl("wait", "--for=condition=Established", "customresourcedefinitions", "--all")
    edge.kubectl("create", "namespace", "edge")
    edge.kubectl("create", "serviceaccount", "traefik")
    edge.kubectl("create", "clusterrolebinding", "edge", "--clusterrole=cluster-admin", "--serviceaccount=edge:traefik")
    program = {"/traefik": {"hostPath": {"path": str(toolchain.part_folder("traefik") / "bin/traefik")}}}
    options = ["--providers.kubernetesgateway", f"--entrypoints.https.address=:{PORT}"]
    traefik = pod("traefik", ["/traefik", *options, "--global.checknewversion=false"], volumes=program)
    traefik["spec"] |= {"serviceAccountName": "traefik", "automountServiceAccountToken": True}
    listener = {"name": "https", "protocol": "HTTPS", "port": PORT, "allowedRoutes": {"namespaces": {"from": "All"}}}
    listener["tls"] = {"certificateRefs": [{"name": "public"}]}
    with running(
        edge,
        tls_secret("public", UI),
        named(api, "GatewayClass", "traefik", spec={"controllerName": "traefik.io/gateway-controller"}),
        named(api, "Gateway", "public", spec={"gatewayClassName": "traefik", "listeners": [listener]}),
        traefik,
        pod("visitor", IDLE),
    ):
        yield edge


def through(edge, host, path):
    """Return curl's arguments for a request through Traefik."""
    return "--insecure", "--connect-to", f"::{edge.address('traefik')}:{PORT}", f"https://{host}{path}"


def get(edge, host, path, *options):
    return edge.run("visitor", *CURL, *options, *through(edge, host, path), check=False)


@pytest.fixture(scope="module")
def routed(stack, edge):
    """Add the manual's settings, and return what the update prints."""
    # An update sends a request to the UI's URL. No program listens at this one.
    stack.configure(stack.settings | SETTINGS | {"ingressHost": "consul.localhost", "ingressPort": 1})
    return " ".join(stack.up().split())


def test_without_the_gateway_api_the_preview_says_what_to_install(refusal):
    assert "has no HTTPRoute in gateway.networking.k8s.io/v1. Install the Gateway API" in refusal


def test_the_gateway_serves_the_ui_without_an_ingress(stack, consul, edge, routed):
    wait_for("the UI", lambda: "<title>Consul" in get(edge, "consul.localhost", "/ui/"))
    assert consul.objects("ingresses") == []
    assert stack.outputs()["uiUrl"] == "https://consul.localhost:1"
    assert "The Gateway at https://consul.localhost:1 does not route to the web UI" in routed
    assert "consul-ui" in consul.kubectl("describe", "httproute,backendtlspolicy", "consul-ui")
    stack.preview("--expect-no-changes")
    assert "No problems" in consul_cluster(stack, "status", stack.name)


@pytest.mark.usefixtures("routed")
def test_the_gateway_verifies_the_servers(consul, edge):
    def expect(hostname):
        patch = json.dumps({"spec": {"validation": {"hostname": hostname}}})
        consul.kubectl("patch", "backendtlspolicy/consul-ui", "--type=merge", f"--patch={patch}", manager)

    (policy,) = consul.objects("backendtlspolicies", "--show-managed-fields")
    (owner,) = [each["manager"] for each in policy["metadata"]["managedFields"] if each["operation"] == "Apply"]
    manager = f"--field-manager={owner}"
    expect("other.example.com")
    wait_for("a refusal", lambda: "Internal Server Error" in get(edge, "consul.localhost", "/v1/status/leader"))
    expect(policy["spec"]["validation"]["hostname"])
    wait_for("an answer", lambda: ":8300" in get(edge, "consul.localhost", "/v1/status/leader"))


def test_a_service_behind_both_gateways_sees_the_visitors_address(stack, consul, edge, mesh, pod_network):
    listeners = [{"port": 80, "routes": [{"host": "shop.example.com", "service": "web"}]}]
    entries = [*stack.settings["configEntries"], {"Kind": "service-defaults", "Name": "web", "Protocol": "http"}]
    gateways = {"public": {"listeners": listeners, "trustedProxies": [pod_network]}}
    stack.configure(stack.settings | {"configEntries": entries, "apiGateways": gateways})
    stack.up()
    route = example("addons/gateways.md", "kind: HTTPRoute")
    with running(consul, route), running(mesh, account("web"), echo("web", "web", port="8080", mesh="true")):

        def seen():
            forged = "--header", "X-Forwarded-For: 192.0.2.1", "--write-out", "%header{seen}"
            return re.findall(r"x-real-ip=(\S+)", get(edge, "shop.example.com", "/", *forged))

        assert wait_for("an answer of web", seen) == [edge.address("visitor")]
