"""Tracing, besides the bootstrap: a check by Envoy, and sampling at gateways. See docs/how-to/addons/tracing.md."""

import json
from typing import Any

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.config_entries.names import value_in
from consul_cluster.addons.mesh.bootstrap_keys import Tracing, tracing_in
from consul_cluster.addons.mesh.envoy import envoy_bootstrap, envoy_waivers, with_tracing
from consul_cluster.addons.mesh.names import TRACING
from consul_cluster.resources.jobs.script_job import create_check, script_container

_HTTP = "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"


def gateway_sampling(tracing: Tracing) -> dict[str, Any]:
    """Return the runtime key with which a gateway samples as sidecars do. Consul gives an API gateway 0 %. Pure."""
    if not tracing.listeners:
        return {}
    sampling = value_in(tracing.listeners, "random_sampling")
    try:
        millionths = round(10_000 * float(100 if sampling is None else value_in(sampling, "value") or 0))
    except (TypeError, ValueError, OverflowError):
        # The check names the fault.
        return {}
    return {"tracing.random_sampling": {"numerator": millionths, "denominator": "MILLION"}}


def check_command(tracing: Tracing) -> list[str]:
    """Return the command with which Envoy validates the tracing. It creates a tracer only for a listener. Pure."""
    own = envoy_bootstrap(tracing_in({}))["static_resources"]["clusters"]
    traced = {key: value for key, value in tracing.listeners.items() if key != "@type"}
    listeners = [_listener("sidecar", traced), _listener("gateway", {})]
    clusters = [{"name": name} for name in (*(each["name"] for each in own), "local_app")]
    base = {
        "node": {"id": "check", "cluster": "check"},
        "static_resources": {"clusters": clusters, "listeners": listeners},
    }
    return [
        "envoy",
        "--mode",
        "validate",
        "--log-level",
        "critical",
        "--config-yaml",
        json.dumps(with_tracing(base, tracing)),
    ]


def _listener(name: str, tracing: dict[str, Any]) -> dict[str, Any]:
    manager = {"@type": _HTTP, "stat_prefix": name, "route_config": {"name": name}, "tracing": tracing}
    return {
        "address": {"pipe": {"path": name}},
        "filter_chains": [{"filters": [{"name": name, "typed_config": manager}]}],
    }


def create_tracing_check(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> Job:
    """Create the Job that ends the update if the tracing is invalid, which would keep new Envoys from starting."""
    settings = cluster.settings
    container = script_container(settings.envoy_image, check_command(settings.tracing), {}, settings.envoy_resources)
    return create_check(cluster.naming.of(TRACING), cluster, container, envoy_waivers(settings), opts)
