"""The arguments and the output of `consul-cluster explain`."""

import re
from dataclasses import replace
from typing import Annotated

import typer

from consul_cluster.addons.config_entries.names import PROXY_DEFAULTS
from consul_cluster.cli.explain.call_paths import addresses_of, is_transparent
from consul_cluster.cli.explain.facts import Facts, Json, gather, read_pod
from consul_cluster.cli.explain.findings import as_lines, findings, up_to_failure
from consul_cluster.cli.explain.gateway_steps import gateway_steps
from consul_cluster.cli.explain.rule_steps import rule_steps
from consul_cluster.cli.explain.service_steps import service_steps
from consul_cluster.cli.explain.transparent_calls import bad_option, host_route, mesh_state
from consul_cluster.cli.options import Component, Namespace, Stack
from consul_cluster.cli.recorded_clusters import cluster_of
from consul_cluster.cli.server import Server, server_of
from consul_cluster.cli.terminal import errors_presented
from consul_cluster.settings.kubernetes_syntax import LABEL

_TIMEOUT_SECONDS = 60


def explain(
    stack: Stack,
    pod: Annotated[
        str,
        typer.Argument(
            help="NAMESPACE/POD for an application's pod; NAMESPACE/service/NAME for a Service; "
            "NAMESPACE/configmap/NAME for a team's rules; or NAME_gateway.",
            metavar="TARGET",
            show_default=False,
        ),
    ],
    upstream: Annotated[
        str | None,
        typer.Argument(
            help="The service, or with a transparent proxy the host, that the pod connects to; optionally with :PORT.",
            metavar="[UPSTREAM]",
            show_default=False,
        ),
    ] = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Say why a pod, a Service or a team's rule is not found in Consul, or why a pod's or a gateway's requests fail.

    The command prints a line for each step up to the first that fails, and what to do. It changes nothing.
    Exit codes: 0 if no step fails, 3 if one does, 1 if the command could not look.
    """
    # `kubectl get --output name` prints pod/NAME, and the annotation has NAME:PORT.
    kinds = "pods?/|(?P<service>services?/|svc/)|(?P<rules>configmaps?/|cm/)"
    place = re.fullmatch(f"({LABEL})/(?:{kinds})?(?P<name>[a-z0-9][-.a-z0-9]*)", pod.strip())
    gateway = re.fullmatch(f"({LABEL})_gateway", pod.strip())
    called = re.fullmatch(rf"({LABEL})([.:]\S+)?", re.sub("^[a-z]+://|/.*", "", (upstream or "").strip().lower()))
    if not place and not gateway:
        raise typer.BadParameter(
            f"{pod!r} cannot be used; allowed: a namespace and a pod, such as shop/web-0; a Service, such as "
            "shop/service/cart; a ConfigMap, such as shop/configmap/rules; or a gateway, such as public_gateway"
        )
    if upstream is not None and not called:
        raise typer.BadParameter(f"{upstream!r} cannot be used; allowed: the name of a service, such as db")
    if called and place and (place["service"] or place["rules"]):
        kind = "Service" if place["service"] else "ConfigMap"
        raise typer.BadParameter(f"{upstream!r} cannot be used with a {kind}, which sends no requests: name a pod")
    with errors_presented():
        cluster = cluster_of(stack, component, namespace)
        server = replace(server_of(stack, cluster), timeout_seconds=_TIMEOUT_SECONDS)
        if not place:
            found = up_to_failure(
                gateway_steps(server, cluster, pod.strip().removesuffix("_gateway"), called[1] if called else None)
            )
        elif place["service"]:
            found = up_to_failure(service_steps(server, cluster.settings, place[1], place["name"]))
        elif place["rules"]:
            found = up_to_failure(rule_steps(server, cluster.settings, place[1], place["name"]))
        else:
            found = findings(_facts(server, cluster.settings, read_pod(server, place[1], place["name"]), called))
    print(*as_lines(found), sep="\n")
    if found[-1].remedy:
        raise typer.Exit(3)


def _facts(server: Server, settings: Json, pod: Json, called: re.Match[str] | None) -> Facts:
    """Return the facts about a pod and its call. A transparent proxy may lead to a service with another name."""
    if not called:
        return gather(server, settings, pod, None)
    number, namespace = re.search(r":([0-9]{1,5})\b", called[0]), pod["metadata"]["namespace"]
    port = int(number[1]) if number else None
    if not is_transparent(pod) or addresses_of(pod, called[1]) or namespace not in settings.get("meshNamespaces", ()):
        return replace(gather(server, settings, pod, called[1]), called_port=port)
    host = called[0].partition(":")[0].removesuffix(".")
    route = host_route(mesh_state(server, settings), namespace, host, port)
    facts = gather(server, settings, pod, None if route.is_direct else route.service or None)
    option = bad_option(server.config_entries(PROXY_DEFAULTS, "service-defaults"), facts.service, route.service)
    return replace(facts, route=route, called_port=route.port, bad_option=option)
