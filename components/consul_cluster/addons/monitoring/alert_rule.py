"""What all alerting rules have in common. Pure."""

from typing import Any

from consul_cluster.basics.naming import Naming

HOUR_SECONDS = 3600

_DOCS = "https://developer.hashicorp.com/consul"


def alert_rule(
    naming: Naming, name: str, expr: str, *, minutes: int, severity: str, summary: str, action: str, page: str
) -> dict[str, Any]:
    """Return an alerting rule that fires after `expr` has held for `minutes`.

    `action` says what to do; `page` is the path of a page in Consul's documentation.
    """
    return {
        "alert": name,
        "expr": expr,
        "for": f"{minutes}m",
        "labels": {"severity": severity, "namespace": naming.namespace},
        "annotations": {
            "summary": f"Consul in {naming.namespace}: {summary}",
            "description": action,
            "runbook_url": f"{_DOCS}/{page}",
        },
    }


def pod_matchers(naming: Naming, pods: str) -> str:
    """Return the label matchers for all pods of the servers or clients, whose names begin with `pods`."""
    # The pods of a DaemonSet have names such as consul-client-x7k2p.
    end = "[0-9a-z]+" if pods == naming.clients else "[0-9]+"
    return f'namespace="{naming.namespace}", pod=~"{pods}-{end}"'


def looked_up(naming: Naming, service: str) -> str:
    """Return an expression that has a value while somebody looks up a service."""
    # The Prometheus Operator has its own label `service`, and renames that of the metric.
    return " or ".join(
        f'rate(consul_health_service_query{{{pod_matchers(naming, naming.name)}, {label}="{service}"}}[5m]) > 0'
        for label in ("service", "exported_service")
    )
