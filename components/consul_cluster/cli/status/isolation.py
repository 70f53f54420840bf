"""Whether the network plug-in enforces the cluster's NetworkPolicies."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import DNS_PORT
from consul_cluster.resources.kubernetes.scripts import with_library

# No NetworkPolicy of the stack lets a server connect to this port.
_CONNECT = with_library(f'! connects "$1" {DNS_PORT} || echo open')


def isolation_problem(server: Server, pods: Mapping[str, Mapping[str, Any]]) -> str:
    """Return what to do if a server reaches a closed port of another of these agents; or else an empty string."""
    others = {name: ip for name, pod in pods.items() if name != server.pod and (ip := pod["status"].get("podIP"))}
    with suppress(OperationError):
        if (other := next(iter(others), None)) and server.run(_CONNECT, others[other]):
            return (
                f"NetworkPolicies are not enforced: {server.pod} reaches the closed port {DNS_PORT} of "
                f"{other}. So any pod can query Consul's DNS, and bypass the intentions of a mesh. "
                "Make the network plug-in enforce them, and delete any NetworkPolicy that allows all traffic"
            )
    return ""
