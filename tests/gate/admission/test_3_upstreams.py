"""The policies for upstreams with the names of Kubernetes' Services: docs/how-to/addons/upstreams.md."""

import json

import pytest

from tests.support.annotation_cases import REFUSED_UPSTREAMS, UPSTREAM_CASES
from tests.support.applications import application, workload


def caller(upstreams, **annotations):
    return application("app", **{"mesh": "true", "upstreams": upstreams} | annotations)


@pytest.mark.parametrize(("text", "upstreams"), UPSTREAM_CASES)
def test_each_upstream_gets_an_alias(mesh, text, upstreams):
    aliases = mesh.admitted(caller(text))["spec"]["hostAliases"]
    for (host, _), alias in zip(upstreams, aliases, strict=True):
        assert host in alias["hostnames"]


@pytest.mark.parametrize("value", REFUSED_UPSTREAMS["upstreams"])
def test_a_bad_value_is_refused_with_its_name(mesh, value):
    made = caller(value, mesh="cache:6379")
    for manifest in (made, workload("Deployment", made)):
        assert f"annotation consul-cluster/upstreams = {json.dumps(value)} cannot be used" in mesh.refusal(manifest)


@pytest.mark.parametrize(
    ("annotations", "container"),
    [
        ({"port": "9090"}, {}),
        ({"port": "8080", "check": ":9090/health"}, {}),
        ({}, {"ports": [{"containerPort": 9090}]}),
        ({}, {"livenessProbe": {"httpGet": {"port": 9090}}}),
    ],
)
def test_a_port_of_the_application_is_refused(mesh, annotations, container):
    made = caller("db:80, cart:9090", **annotations)
    made["spec"]["containers"][0] |= container
    assert "the port 9090 of cart cannot be used" in mesh.refusal(workload("Deployment", made))


def test_other_mistakes_are_named(mesh):
    assert "cannot be used outside the mesh" in mesh.refusal(workload("Deployment", caller("db:80", mesh="false")))
    local = caller("", mesh="db:9090")
    local["spec"]["containers"][0]["ports"] = [{"containerPort": 9090}]
    assert "the port 9090 of db may not work" in mesh.warnings(workload("Deployment", local))


def test_a_copy_of_a_pod_cannot_have_other_upstreams(mesh):
    copy = mesh.admitted(caller("db:80, cart.billing:80"))
    assert mesh.refusal(copy) == ""
    copy["metadata"]["annotations"]["consul-cluster/upstreams"] = "cart.billing:80, db:80"
    assert "hostAliases do not fit" in mesh.refusal(copy)


def test_the_pod_keeps_its_own_aliases_and_sysctls(mesh):
    alias, sysctl = {"ip": "10.0.0.1", "hostnames": ["old"]}, {"name": "net.ipv4.tcp_syncookies", "value": "1"}
    low_ports = {"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"}
    made = caller("\n".join(f"{'s' * 60}{number}:80" for number in range(50)))
    made["spec"]["hostAliases"], made["spec"]["securityContext"]["sysctls"] = [alias], [sysctl]
    found = mesh.admitted(made)["spec"]
    assert (found["hostAliases"][0], found["hostAliases"][50]["ip"]) == (alias, "127.0.1.50")
    assert found["securityContext"]["sysctls"] == [sysctl, low_ports]
    assert "sysctls" not in mesh.admitted(caller("db:5432"))["spec"]["securityContext"]
    # A check that costs too much would be ignored.
    made["spec"]["containers"][0]["ports"] = [{"containerPort": 80}]
    assert "the pod itself listens" in mesh.refusal(workload("Deployment", made))
