"""End an update with a way to the web UI that works on this machine."""

import asyncio
import socket
import ssl
from collections.abc import Sequence
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException

import pulumi

from consul_cluster.basics.naming import Naming
from consul_cluster.basics.polling import poll
from consul_cluster.engine.mocks import is_mocked
from consul_cluster.engine.output_values import value_of
from consul_cluster.engine.provider_config import provider_config
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.settings import CoreSettings

_CALL_SECONDS = 3

# How long a controller that answers may take to learn of a new Ingress.
_CONTROLLER_SECONDS = 5


def announce_ui(
    cluster: Cluster, ca: pulumi.Output[str], after: Sequence[pulumi.CustomResource], opts: pulumi.ResourceOptions
) -> None:
    """Print the way to the UI when an update has created or updated the resources `after`. `ca` is the cluster's CA."""
    if pulumi.runtime.is_dry_run() or is_mocked():
        return
    settings = cluster.settings

    async def announce(_ids: object) -> None:
        obstacle = ""
        if settings.ui_url:
            obstacle = await asyncio.to_thread(ingress_obstacle, settings, await value_of(ca) or "")
        context = (await provider_config(opts) or {}).get("context", "")
        pulumi.info(way_to_ui(cluster.naming, settings, obstacle, context))

    pulumi.Output.all(*(resource.id for resource in after)).apply(announce)


def way_to_ui(naming: Naming, settings: CoreSettings, obstacle: str, context: str = "") -> str:
    """Return the message. `obstacle` is why the Ingress does not work, and `context` that of the provider. Pure."""
    kubectl = f"kubectl {f'--context {context} ' if context else ''}-n {naming.namespace}"
    entrance = "Gateway" if settings.ui_gateway else "Ingress"
    lines = [f"The {entrance} at {settings.ui_url} does not route to the web UI: {obstacle}"] if obstacle else []
    if obstacle and settings.ui_gateway:
        describe = f"{kubectl} describe httproute,backendtlspolicy {naming.ui_service}"
        lines.append(f"This command shows whether the Gateway has accepted the route: {describe}")
    if obstacle and settings.ingress_namespace and not settings.ingress_is_local:
        lines.append(
            f"Only pods in the namespace {settings.ingress_namespace} may reach the web UI. If the requests do not "
            "come from such pods, as on GKE or with Cilium, remove ingressNamespace"
        )
    if settings.exposes_ui_service:
        lines.append(
            f"The web UI has a {settings.ui_service_type} for HTTPS. This command shows its address and port: "
            f"{kubectl} get service {naming.ui_service}"
        )
    if settings.ui_url and not obstacle:
        lines.append(f"The web UI: {settings.ui_url}")
    else:
        forward = f"{kubectl} port-forward service/{naming.ui_service} {HTTPS_PORT}"
        lines.append(f"The web UI: https://localhost:{HTTPS_PORT}, while this command runs: {forward}")
    return "\n".join(lines)


def ingress_obstacle(settings: CoreSettings, ca: str) -> str:
    """Call Consul through the Ingress, as a browser does. Return why that fails, or an empty string."""
    obstacle = ""
    for _ in poll(_CONTROLLER_SECONDS):
        try:
            status = _status(settings, ca)
        except (ssl.SSLError, HTTPException) as error:
            obstacle = str(error) or type(error).__name__
            continue
        except TimeoutError:
            return f"no answer within {_CALL_SECONDS} s. Check that ingressNamespace is that of the controller's pods"
        except OSError as error:
            return str(error)
        # A redirect or a request for credentials comes from a login in front of the UI.
        if status < HTTPStatus.BAD_REQUEST or status == HTTPStatus.UNAUTHORIZED:
            return ""
        obstacle = f"its controller answers with status {status}. See docs/how-to/own-cluster.md, Reach the web UI"
    return obstacle


def _status(settings: CoreSettings, ca: str) -> int:
    host, port = settings.ingress_host, settings.ingress_port
    # Browsers resolve such names by themselves (RFC 6761), and not every operating system does.
    address = "127.0.0.1" if f".{host}".endswith(".localhost") else host
    # The cluster's CA also tells this cluster from another one with the same host.
    trust = ssl.create_default_context(cadata=ca if settings.signs_for_ingress else None)
    if not settings.signs_for_ingress:
        # The user's browser may trust other CAs than Python does. The call carries no secret.
        trust.check_hostname, trust.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection((address, port), _CALL_SECONDS) as plain, closing(HTTPConnection(host, port)) as web:
        web.sock = trust.wrap_socket(plain, server_hostname=host)
        web.request("GET", "/v1/status/leader")
        return web.getresponse().status
