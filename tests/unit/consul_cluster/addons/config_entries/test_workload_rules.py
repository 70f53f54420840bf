"""Which names need an owner, and which services one port."""

import json

import pulumi
import pytest

from consul_cluster.addons.catalog.annotated_services import Workload
from consul_cluster.addons.config_entries.workload_rules import implied_owners, workload_problems
from tests.support.graph import declare, development

ONE = {"client_namespaces": ["shop", "blog"], "mesh_namespaces": ["shop"], "register_pods": True}
TWO = ONE | {"mesh_namespaces": ["shop", "blog"]}
RULE = {"intentions": {"db": ["web", "*"]}}


def problems(settings, *pods, has_several_ports=False):
    workloads = [Workload(*pod.split("/"), True, has_several_ports) for pod in pods]
    return " ".join(map(str, workload_problems(development(**settings), workloads)))


def test_a_mesh_of_one_namespace_owns_the_names_of_its_rules():
    assert problems(ONE | RULE, "shop/db", "blog/other") == ""
    variables = declare(development(**ONE, **RULE)).inputs["Job consul-acl"]["spec"]["template"]["spec"]["containers"]
    (reserved,) = (each["value"] for each in variables[0]["env"] if each["name"] == "RESERVATIONS")
    assert json.loads(reserved) == {"shop": ["db", "web"]}
    assert implied_owners(development(**ONE | {"client_namespaces": ["shop"]}, **RULE)) == {}


@pytest.mark.parametrize(
    ("settings", "pods", "line"),
    [
        (TWO | RULE, ["shop/db", "blog/web"], "[shop/db, blog/web]"),
        (TWO | RULE | {"service_logins": ["shop/db"]}, ["shop/web", "blog/web"], "[shop/db, NAMESPACE/web]"),
        (TWO | {"intentions": {"*": ["*"]}}, ["blog/any"], "[blog/any]"),
        (TWO | {"api_gateways": {"door": {"listeners": [{"port": 1, "service": "db"}]}}}, [], "[NAMESPACE/db]"),
        (ONE | RULE, ["blog/web"], "[blog/web]"),
        (ONE | {"terminating_gateway": ["cart"]}, [], "[NAMESPACE/cart]"),
        (ONE | {"peers": {"west": {"namespace": "west", "exports": ["api"]}}}, ["blog/api"], "[blog/api]"),
    ],
)
def test_a_name_without_an_owner_is_refused_with_the_line_to_write(settings, pods, line):
    assert problems(settings, *pods).endswith(f"\n  consul-cluster:serviceLogins: {line}")
    assert (
        problems(settings | {"service_logins": line.strip("[]").replace("NAMESPACE", "shop").split(", ")}, *pods) == ""
    )


def test_the_refusal_needs_no_cluster():
    with pytest.raises(pulumi.RunError, match=r"Replace NAMESPACE with the owner.*\n.*\[NAMESPACE/db, NAMESPACE/web\]"):
        declare(development(**TWO, **RULE))


def test_a_rule_that_reads_http_is_refused_for_a_pod_with_several_ports():
    route = {"door": {"listeners": [{"port": 80, "routes": [{"service": "web", "path": "/api"}]}]}}
    jwt = {"Kind": "service-intentions", "Name": "web", "JWT": {"Providers": [{"Name": "staff"}]}}
    for rule, remedy in (
        ({"api_gateways": route}, "add door_gateway to"),
        ({"config_entries": [jwt]}, "Remove the JWT"),
    ):
        assert remedy in problems(ONE | rule, "shop/web", has_several_ports=True)
        assert problems(ONE | rule, "shop/web") == ""
