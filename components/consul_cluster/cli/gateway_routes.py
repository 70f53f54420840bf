"""What Consul says about the routes of API gateways. It accepts a wrong route, and only notes why it is not used."""

from collections.abc import Iterator, Mapping
from typing import Any

from consul_cluster.cli.server import Server

Route = Mapping[str, Any]


def routes_of(server: Server, gateway: str) -> list[Route]:
    """Return the routes of an API gateway, by its service. Raises OperationError if Consul does not answer."""
    routes = server.config_entries("http-route", "tcp-route")
    return [route for route in routes if any(parent["Name"] == gateway for parent in route.get("Parents") or ())]


def services_of(route: Route) -> Iterator[str]:
    """Yield the services to which a route leads. Pure."""
    for rule in route.get("Rules") or [route]:
        yield from (service["Name"] for service in rule.get("Services") or ())


def refusal(route: Route) -> str:
    """Return why Consul does not use a route, or an empty string. Pure."""
    conditions = route.get("Status", {}).get("Conditions") or ()
    reasons = [each["Message"] for each in conditions if each["Type"] != "Conflicted" and each["Status"] == "False"]
    return f"Consul does not use the {route['Kind']} {route['Name']}: {reasons[0]}" if reasons else ""
