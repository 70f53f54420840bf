"""The arguments and the output of `consul-cluster explain`."""

import re
from dataclasses import replace
from typing import Annotated

import typer

from consul_cluster.operations.explain.facts import gather
from consul_cluster.operations.explain.findings import as_lines, findings, up_to_failure
from consul_cluster.operations.explain.gateway_steps import gateway_steps
from consul_cluster.operations.explain.rule_steps import rule_steps
from consul_cluster.operations.explain.service_steps import service_steps
from consul_cluster.operations.options import Component, Namespace, Stack
from consul_cluster.operations.recorded_clusters import cluster_of
from consul_cluster.operations.server import server_of
from consul_cluster.operations.terminal import errors_presented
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
            help="A service that the pod calls, optionally with :PORT.", metavar="[UPSTREAM]", show_default=False
        ),
    ] = None,
    component: Component = None,
    namespace: Namespace = None,
) -> None:
    """Say why a pod, a Service or a team's rule is not found in Consul, or why the calls of a pod or a gateway fail.

    The command prints a line for each step up to the first that fails, and what to do. It changes nothing.
    Exit codes: 0 if no step fails, 3 if one does, 1 if the command could not look.
    """
    # `kubectl get --output name` prints pod/NAME, and the annotation has NAME:PORT.
    kinds = "pods?/|(?P<service>services?/|svc/)|(?P<rules>configmaps?/|cm/)"
    place = re.fullmatch(f"({LABEL})/(?:{kinds})?(?P<name>[a-z0-9][-.a-z0-9]*)", pod.strip())
    gateway = re.fullmatch(f"({LABEL})_gateway", pod.strip())
    called = re.fullmatch(rf"({LABEL})([.:]\S+)?", (upstream or "").strip().lower())
    if not place and not gateway:
        raise typer.BadParameter(
            f"{pod!r} cannot be used; allowed: a namespace and a pod, such as shop/web-0; a Service, such as "
            "shop/service/cart; a ConfigMap, such as shop/configmap/rules; or a gateway, such as public_gateway"
        )
    if upstream is not None and not called:
        raise typer.BadParameter(f"{upstream!r} cannot be used; allowed: the name of a service, such as db")
    if called and place and (place["service"] or place["rules"]):
        kind = "Service" if place["service"] else "ConfigMap"
        raise typer.BadParameter(f"{upstream!r} cannot be used with a {kind}, which calls nobody: name a pod")
    with errors_presented():
        cluster = cluster_of(stack, component, namespace)
        server = replace(server_of(stack, cluster), timeout_seconds=_TIMEOUT_SECONDS)
        service = called[1] if called else None
        if not place:
            found = up_to_failure(gateway_steps(server, cluster, pod.strip().removesuffix("_gateway"), service))
        elif place["service"]:
            found = up_to_failure(service_steps(server, cluster.settings, place[1], place["name"]))
        elif place["rules"]:
            found = up_to_failure(rule_steps(server, cluster.settings, place[1], place["name"]))
        else:
            facts = gather(server, cluster.settings, place[1], place["name"], service)
            port = re.search(r":([0-9]{1,5})\b", upstream or "")
            found = findings(replace(facts, called_port=int(port[1]) if port else None))
    print(*as_lines(found), sep="\n")
    if found[-1].remedy:
        raise typer.Exit(3)
