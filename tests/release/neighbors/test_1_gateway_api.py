"""Traefik's Gateway in front of the web UI, and of an API gateway. The manual's examples run as they are."""

import json
import re

from tests.release.neighbors.traefik import example, get
from tests.support.applications import account
from tests.support.consul import wait_for
from tests.support.gateways import echo
from tests.support.pods import running


def test_without_the_gateway_api_the_preview_says_what_to_install(refusal):
    assert "Install the Gateway API" in refusal


def test_the_gateway_serves_the_ui_without_an_ingress(stack, consul, edge, first_update, closed_port):
    wait_for("the UI", lambda: "<title>Consul" in get(edge, "consul.localhost", "/ui/"))
    assert consul.objects("ingresses") == []
    assert stack.outputs()["uiUrl"] == f"https://consul.localhost:{closed_port}"
    assert "does not route to the web UI" in first_update
    assert "consul-ui" in consul.kubectl("describe", "httproute,backendtlspolicy", "consul-ui")
    stack.preview("--expect-no-changes")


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


def test_a_service_behind_both_gateways_sees_the_visitors_address(consul, edge, mesh):
    route = example("addons/gateways.md", "kind: HTTPRoute")
    with running(consul, route), running(mesh, account("web"), echo("web", "web", port="8080", mesh="true")):

        def seen():
            forged = "--header", "X-Forwarded-For: 192.0.2.1", "--write-out", "%header{seen}"
            return re.findall(r"x-real-ip=(\S+)", get(edge, "shop.example.com", "/", *forged))

        assert wait_for("an answer of web", seen) == [edge.address("visitor")]
