"""What a route allows its gateway."""

import pytest

from consul_cluster.addons.config_entries.stack_entries import stack_entries, unusable_entries
from consul_cluster.basics.naming import Naming
from tests.support.graph import development

MESH = {"client_namespaces": ["shop"], "mesh_namespaces": ["shop"], "register_pods": True}
TEAM = {"team_rules": True, "service_logins": ["shop/web"]}
ONLY_GET = {"Permissions": [{"Action": "allow", "HTTP": {"Methods": ["GET"]}}]}


def routed(*entries, paths=("/api/", "/health"), **others):
    routes = [{"service": "web", "path": path} for path in paths] + [{"service": "beta", "host": "beta.test"}]
    gateways = {"door": {"listeners": [{"port": 80, "routes": routes}]}}
    return development(**MESH, api_gateways=gateways, config_entries=entries, **others)


def intentions(name, caller, **rule):
    return {"Kind": "service-intentions", "Name": name, "Sources": [{"Name": caller, **rule}]}


def sources(settings):
    (entry,) = (each for each in stack_entries(settings) if each["Name"] == "web" and "Sources" in each)
    return {source.pop("Name"): source for source in map(dict, entry["Sources"])}


def problems(settings):
    return [*map(str, unusable_entries(Naming("consul", "consul"), settings))]


def test_a_route_opens_only_its_paths():
    allowed = [{"Action": "allow", "HTTP": {"PathPrefix": path}} for path in ("/api/", "/health")]
    assert sources(routed(intentions={"web": ["*"]}))["door_gateway"] == {"Permissions": allowed}
    assert sources(routed(paths=("/api/", "/"))) == {"door_gateway": {"Action": "allow"}}


def test_an_intention_that_names_the_gateway_stays_as_it_is():
    settings = routed(intentions("web", "door_gateway", **ONLY_GET), intentions("*", "other", Action="deny"), **TEAM)
    assert (sources(settings), problems(settings)) == ({"door_gateway": ONLY_GET}, [])


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        (routed(intentions("web", "*", Action="deny")), "of * => web. If that is meant, add {Name: door_gateway, "),
        (routed(intentions("web", "*", **ONLY_GET)), "give the source door_gateway the same Permissions"),
        (routed(intentions("*", "*", Action="deny")), "of * => *. If that is meant, add door_gateway to the list web"),
        (routed(intentions("*", "door_gateway", Action="deny")), "override the restriction of door_gateway => *"),
        (routed(**TEAM), "replace those of the team that owns web. Move them to intentions"),
        (routed({"Kind": "service-resolver", "Name": "beta", "Redirect": {"Service": "web"}}), "leads to web too"),
    ],
)
def test_a_route_that_would_change_another_rule_is_refused(settings, said):
    (problem,) = (each for each in problems(settings) if '= "web"' in each)
    assert problem.startswith("consul-cluster:apiGateways.door.listeners[0].routes[0].service")
    assert said in problem


def test_the_stack_may_take_over_the_intentions_of_a_team():
    assert problems(routed(**TEAM, intentions={"web": []})) == []
