"""`explain` names the first step that fails, for the everyday mistakes."""

from dataclasses import replace
from pathlib import Path

import pytest

from consul_cluster import addons
from consul_cluster.addons.syncs.program.annotations import MESH
from consul_cluster.cli.explain.facts import Upstream
from consul_cluster.cli.explain.findings import as_lines, findings
from tests.unit.consul_cluster.cli.test_explain import ALLOWED, ENTRY, HEALTHY, POD, SETTINGS

PLAIN = {"consul-cluster/port": "8080"}
UNREADY = {"containerStatuses": [{"name": "web", "state": {"running": {}}, "ready": False}]}
ENDPOINT = {"health_status": {"eds_health_status": "HEALTHY"}}
DB = Upstream("db", [{"Service": "db", "Name": "db"}], ALLOWED, 1, 1, [{"name": "db", "host_statuses": [ENDPOINT]}])


def pod(annotations=None, **status):
    metadata = POD["metadata"] | ({"annotations": annotations, "labels": {}} if annotations else {})
    return POD | {"metadata": metadata, "status": POD["status"] | status}


def checked(status="critical", **fields):
    return [ENTRY | {"Checks": [{"CheckID": "a", "ServiceID": "web", "Name": "probe", "Status": status} | fields]}]


def said(**changes):
    """Return the lines in one string, without their padding."""
    return " ".join(" ".join(as_lines(findings(replace(HEALTHY, **changes)))).split())


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        (
            {"pod": pod({"consul.hashicorp.com/connect-inject": "true"})},
            "FAIL annotation consul.hashicorp.com/connect-inject is for the official chart",
        ),
        (
            {"settings": SETTINGS | {"clientNamespaces": []}},
            "FAIL sidecar the namespace shop is not in clientNamespaces",
        ),
        ({"logins": []}, "FAIL login the pod has no token"),
        ({"entries": checked(CheckID="web:closed")}, "FAIL check the pod has no port, and accepts no connections"),
        ({"pod": pod(PLAIN), "entries": checked(Output="503 Busy")}, "at consul-client-1 is critical. 503 Busy"),
        (
            {"pod": pod(**UNREADY), "entries": checked(Type="pod-check")},
            "Envoy's check of the application fails: consul-cluster/check",
        ),
        (
            {"pod": pod(**UNREADY), "entries": checked("passing", Type="pod-check")},
            "remove the annotation consul-cluster/check",
        ),
        ({"upstream": replace(DB, name="other")}, "FAIL upstream other is not in the annotation"),
        (
            {"pod": pod() | {"metadata": POD["metadata"] | {"annotations": {MESH: "db:sql"}}}, "upstream": DB},
            "FAIL upstream db is not in the annotation",
        ),
        ({"upstream": replace(DB, proxies=0)}, "FAIL upstream db is not in the mesh"),
        ({"upstream": replace(DB, intentions={"db": None})}, "FAIL intention no intention allows web to connect to db"),
        ({"upstream": replace(DB, envoy_clusters=[{"name": "db"}])}, "FAIL endpoints 0 of the 0 instances of db"),
        ({"pod": pod(PLAIN), "upstream": DB}, "FAIL upstream db is in the mesh, and the pod is not"),
    ],
)
def test_a_mistake_fails_its_step_and_gets_a_remedy(changes, text):
    lines = said(**changes)
    assert text in lines
    assert (lines.count("FAIL"), lines.count("What to do: ")) == (1, 1)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({}, "is a healthy instance of web at consul-client-1"),
        ({"service": "cart"}, "service cart, by the annotation consul.hashicorp.com/service-name"),
        ({"upstream": DB}, "must connect to db at 127.0.0.1:5432 ok intention web => db allows the connection"),
        ({"pod": pod(PLAIN), "upstream": replace(DB, open_ports=[8080])}, "only to its open ports [8080]"),
    ],
)
def test_a_pod_that_works_fails_no_step(changes, text):
    lines = said(**changes)
    assert text in lines
    assert "FAIL" not in lines


@pytest.mark.parametrize(
    ("script", "message", "remedy"),
    [
        ("catalog/scripts/register.sh", "the pod needs the annotation", "Correct the pod's annotations"),
        ("catalog/sidecar.sh", "the ServiceAccount may not log in", "Add the ServiceAccount to serviceLogins"),
        ("mesh/scripts/join.sh", "the mesh sync has not created the node", "has no Service consul-mesh-pods"),
    ],
)
def test_a_message_of_the_sidecar_gets_its_own_remedy(script: str, message: str, remedy: str) -> None:
    assert f'echo "{message}' in (Path(addons.__file__).parent / script).read_text()
    assert remedy in said(logins=[], log=message)
