"""What `explain` advises in states that a test on a cluster does not reach."""

from copy import deepcopy
from dataclasses import replace
from typing import Any

import pytest

from consul_cluster.addons.mesh.names import ENVOY
from consul_cluster.cli.explain.facts import Facts, Upstream
from consul_cluster.cli.explain.findings import findings
from consul_cluster.cli.explain.rule_steps import entry_mistakes

SETTINGS = {"clientNamespaces": ["shop"], "meshNamespaces": ["shop"], "aclEnabled": True}
POD = {
    "metadata": {
        "name": "web-0",
        "namespace": "shop",
        "labels": {"consul-cluster/mesh": "true"},
        "annotations": {"consul-cluster/mesh": "db:5432"},
    },
    "spec": {"serviceAccountName": "web", "initContainers": [{"name": "sidecar"}, {"name": ENVOY}]},
    "status": {
        "phase": "Running",
        "initContainerStatuses": [{"name": "sidecar", "state": {"running": {}}, "ready": True}],
        "containerStatuses": [{"name": "web", "state": {"running": {}}, "ready": True}],
    },
}
ENTRY = {"Node": {"Node": "consul-client-1"}, "Service": {"ID": "web-0-5c1f03aa"}, "Checks": []}
HEALTHY = Facts(SETTINGS, POD, "sidecar", "", "web", ["web"], [ENTRY], None)
ALLOWED = {"db": {"SourceName": "web", "DestinationName": "db", "Action": "allow"}}


def remedy(**changes: Any) -> str:
    return findings(replace(HEALTHY, **changes))[-1].remedy


@pytest.mark.parametrize(
    ("target", "advice"),
    [
        ({"Service": "cart"}, "Check the name: cart has no healthy instance. Add cart:PORT"),
        ({"Service": "basket"}, "Add cart:PORT"),
        ({"Service": "cart", "Peer": "west"}, "Add cart:PORT"),
    ],
)
def test_a_name_without_instances_is_no_typo_if_it_leads_elsewhere(target: dict[str, str], advice: str) -> None:
    assert remedy(upstream=Upstream("cart", [target], {}, 0, 0, [])).startswith(advice)


def test_endpoints_that_envoy_has_ejected_point_to_the_network() -> None:
    ejected = {"health_status": {"eds_health_status": "HEALTHY", "failed_outlier_check": True}}
    clusters = [{"name": "db.default", "host_statuses": [ejected]}]
    upstream = Upstream("db", [{"Service": "db", "Name": "db.default"}], ALLOWED, 1, 1, clusters)
    assert remedy(upstream=upstream).startswith("Allow connections to port")


def test_a_healthy_terminating_gateway_does_not_hide_a_service_without_instances():
    clusters = [{"name": "db.default", "host_statuses": [{"health_status": {"eds_health_status": "HEALTHY"}}]}]
    upstream = Upstream("db", [{"Service": "db", "Name": "db.default"}], ALLOWED, 0, 1, clusters)
    settings = SETTINGS | {"terminatingGateway": {"db": {}}, "serviceNamespaceSuffix": True}
    assert remedy(settings=settings, upstream=upstream).endswith("NAME-NAMESPACE")


def test_a_definition_that_cannot_be_made_points_to_the_annotations() -> None:
    assert remedy(entries=[], log="jq: error: no port is named http").startswith("Correct the pod's annotations")


def test_an_image_that_cannot_be_pulled_is_not_blamed_on_the_network() -> None:
    envoy = {"name": ENVOY, "state": {"waiting": {"reason": "ImagePullBackOff", "message": "envoyproxy/envoy"}}}
    status = POD["status"] | {
        "phase": "Pending",
        "initContainerStatuses": [*POD["status"]["initContainerStatuses"], envoy],
    }
    check = {"CheckID": "ready", "Type": "pod-readiness", "Status": "critical"}
    assert remedy(pod=POD | {"status": status}, entries=[ENTRY | {"Checks": [check]}]).startswith("Correct the image")


def test_an_unready_pod_that_gets_calls_has_what_maintenance_needs() -> None:
    unready = {"containerStatuses": [{"name": "web", "state": {"running": {}}, "ready": False}]}
    last = findings(replace(HEALTHY, pod=POD | {"status": POD["status"] | unready}))[-1]
    assert last.text.startswith("web-0-5c1f03aa is healthy at consul-client-1, and gets traffic")


@pytest.mark.parametrize(
    ("mesh", "upstream", "advice"),
    [
        ("db:9080", {"ports": [8080, 9080]}, "List both"),
        ("db:8080, db:9080", {"ports": [8080]}, "List db once"),
        ("db:8080", {"ports": [8080, 9080], "intentions": {"db": ALLOWED["db"] | {"Permissions": [{}]}}}, "Use Action"),
        ("db:8080", {"intentions": {"db": None}, "teams": {"db": "shop"}}, "in a ConfigMap in shop"),
        ("db:8080", {"intentions": {"db": ALLOWED["db"] | {"Action": "deny"}}, "teams": {"db": "shop"}}, "ConfigMap"),
        ("transparent", {"instances": 0, "proxies": 0}, "for a pod of db"),
        ("Transparent", {}, "Create a Service"),
        ("transparent", {"name": "web"}, "Add web:PORT"),
        ("transparent", {"name": "split", "cluster_ips": ["10.0.0.1"]}, "Add web to the list split"),
    ],
)
def test_advice_for_ports_teams_and_transparent_proxies(mesh, upstream, advice):
    pod = deepcopy(POD)
    pod["metadata"]["annotations"]["consul-cluster/mesh"] = mesh
    pod["spec"]["initContainers"].append({"name": "consul-redirect"})
    assert advice in remedy(
        pod=pod, upstream=replace(Upstream("db", [{"Service": "db"}], ALLOWED, 1, 1, []), **upstream)
    )


def test_a_port_that_the_pod_does_not_list_fails():
    upstream = Upstream("db", [{"Service": "db"}], ALLOWED, 1, 1, [])
    assert remedy(upstream=upstream, called_port=80).startswith("Connect to 127.0.0.1:5432")


def test_an_envoy_that_has_rejected_an_update_must_be_replaced():
    assert "replace the pod" in remedy(upstream=Upstream("db", [{"Service": "db"}], ALLOWED, 1, 1, []), rejections=1)


@pytest.mark.parametrize(("logins", "found"), [(["shop/db"], 0), (["shop/db", "bank/db"], 1), ("a secret", 0)])
def test_a_config_map_without_an_event_gets_the_checks_of_the_sync(logins, found):
    config_map = {
        "metadata": {"namespace": "shop", "name": "a"},
        "data": {"db": '{"Kind": "service-defaults", "Name": "db"}'},
    }
    mistakes = entry_mistakes({"serviceLogins": logins}, config_map)
    assert ['db: the service "db" does not belong' in each for each in mistakes] == [True] * found
