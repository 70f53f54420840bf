"""What the commands read from a route of Consul."""

from consul_cluster.cli.gateway_routes import refusal, services_of

ACCEPTED = {"Type": "Accepted", "Status": "True", "Message": "route is valid"}
NO_CONFLICT = {"Type": "Conflicted", "Status": "False", "Message": "no conflicts"}


def test_only_a_condition_that_fails_is_a_refusal() -> None:
    route = {"Kind": "http-route", "Name": "web", "Status": {"Conditions": [NO_CONFLICT, ACCEPTED]}}
    assert refusal(route) == refusal(route | {"Status": {"Conditions": None}}) == ""
    route["Status"]["Conditions"].append({"Type": "Bound", "Status": "False", "Message": "no listener"})
    assert refusal(route) == "Consul does not use the http-route web: no listener"


def test_both_kinds_of_routes_have_services() -> None:
    tcp = {"Services": [{"Name": "db"}]}
    assert [*services_of(tcp), *services_of({"Rules": [{"Services": None}, tcp]})] == ["db", "db"]
