"""Applications call their upstreams by the names of Kubernetes' Services: docs/how-to/addons/upstreams.md."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.applications import account, admitted, application, tried, workload
from tests.support.consul import Consul, wait_for
from tests.support.mesh import call, entries_of, prepare, with_mesh
from tests.support.pods import IDLE, running
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.sites import explained, site
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes


@pytest.fixture(scope="module")
def stack(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    prepare(cluster)
    stack = Stack(tmp_path_factory.mktemp("upstreams"), kubeconfig=cluster.kubeconfig)
    stack.configure(with_mesh(E2E_DEVELOPMENT, *entries_of("upstreams.md"), db=["caller"], cart=["caller"]))
    with stack.updated(E2E_NAMESPACE):
        yield stack


@pytest.fixture
def mesh(stack: Stack) -> Consul:
    return Consul(stack.kubeconfig, "mesh")


def caller(upstreams: str, **annotations: str) -> dict[str, Any]:
    return application("caller", IDLE, **{"mesh": "true", "upstreams": upstreams} | annotations)


def test_each_name_leads_through_envoy_also_at_a_shared_port(stack: Stack, mesh: Consul) -> None:
    called = [site(name, port="http", mesh="true") for name in ("db", "cart")]
    accounts = map(account, ("caller", "db", "cart"))
    with running(mesh, *accounts, *called, caller("db:80, cart.billing.svc:80, postgres:5432")):
        wait_for("answers", lambda: call(mesh, "caller", "db") + call(mesh, "caller", "cart.billing") == "db\ncart\n")
        for name in ("db.mesh", "db.mesh.svc", "db.mesh.svc.cluster.local", "postgres:5432"):
            assert call(mesh, "caller", name) == "db\n"
        assert call(mesh, "caller", "cart.billing.svc.cluster.local") == "cart\n"
        assert "resolv" in call(mesh, "caller", "cart").lower()
        assert "must connect to cart at cart.billing.svc:80" in explained(stack, "mesh/caller", "cart")


@pytest.mark.parametrize(
    "value",
    [
        *("db", "DB:80", "http://db/", "db:0", "db:20000", "db:80 cart:80", "db.a.b:80", "db.a.svc.other.domain:80"),
        *("db:80, db.billing:81", "cache:80", "consul:8500", "db-sidecar-proxy:80"),
    ],
)
def test_a_bad_value_is_refused_with_its_name(mesh: Consul, value: str) -> None:
    made = caller(value, mesh="cache:6379")
    with running(mesh, account("caller")):
        for said in (tried(mesh, made), tried(mesh, workload("Deployment", made))):
            assert f"annotation consul-cluster/upstreams = {json.dumps(value)} cannot be used; allowed: " in said


@pytest.mark.parametrize(
    ("annotations", "container"),
    [
        ({"port": "9090"}, {}),
        ({"port": "8080", "check": ":9090/health"}, {}),
        ({}, {"ports": [{"containerPort": 9090}]}),
        ({}, {"livenessProbe": {"httpGet": {"port": 9090}}}),
    ],
)
def test_a_port_of_the_application_is_refused(mesh: Consul, annotations: dict, container: dict) -> None:
    made = caller("db:80, cart:9090", **annotations)
    made["spec"]["containers"][0] |= container
    assert "the port 9090 of cart cannot be used: the pod itself listens" in tried(mesh, workload("Deployment", made))


def test_other_mistakes_are_named(mesh: Consul) -> None:
    assert "cannot be used outside the mesh" in tried(mesh, workload("Deployment", caller("db:80", mesh="false")))
    local = caller("", mesh="db:9090")
    local["spec"]["containers"][0]["ports"] = [{"containerPort": 9090}]
    said = tried(mesh, workload("Deployment", local))
    assert "the port 9090 of db may not work" in said
    assert "created" in said


def test_a_copy_of_a_pod_cannot_have_other_upstreams(mesh: Consul) -> None:
    with running(mesh, account("caller")):
        copy = json.loads(tried(mesh, caller("db:80, cart.billing:80"), "--output=json"))
        assert "created" in tried(mesh, copy)
        copy["metadata"]["annotations"]["consul-cluster/upstreams"] = "cart.billing:80, db:80"
        assert "hostAliases do not fit" in tried(mesh, copy)


def test_the_pod_keeps_its_own_aliases_and_sysctls(mesh: Consul) -> None:
    alias, sysctl = {"ip": "10.0.0.1", "hostnames": ["old"]}, {"name": "net.ipv4.tcp_syncookies", "value": "1"}
    made = caller("\n".join(f"{'s' * 60}{number}:80" for number in range(50)))
    made["spec"]["hostAliases"], made["spec"]["securityContext"]["sysctls"] = [alias], [sysctl]
    with running(mesh, account("caller")):
        found = admitted(mesh, made)
        assert "sysctls" not in admitted(mesh, caller("db:5432"))["securityContext"]
    assert (found["hostAliases"][0], found["hostAliases"][50]["ip"]) == (alias, "127.0.1.50")
    assert found["securityContext"]["sysctls"] == [
        sysctl,
        {"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"},
    ]
    # A check that costs too much would be ignored.
    made["spec"]["containers"][0]["ports"] = [{"containerPort": 80}]
    assert "the pod itself listens" in tried(mesh, workload("Deployment", made))
