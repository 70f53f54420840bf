"""The init container that sends a pod's calls to Envoy: docs/how-to/addons/transparent-proxy.md. Pure."""

from dataclasses import replace
from typing import Any

from consul_cluster.addons.catalog.sidecar import Sidecar
from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.names import OUTBOUND_PORT, REDIRECT, SIDECAR_GROUP
from consul_cluster.resources.kubernetes.scripts import shell

_PRIVILEGES = {"run_as_non_root": False, "run_as_user": 0, "capabilities": {"drop": ["ALL"], "add": ["NET_ADMIN"]}}


def with_redirect(sidecar: Sidecar) -> Sidecar:
    """Return the sidecars of the mesh in SIDECAR_GROUP, after the container that redirects."""
    containers: list[Any] = sidecar.init_containers
    register = containers[0]
    redirect = {
        "name": REDIRECT,
        "image": register["image"],
        "command": shell(SCRIPTS / "redirect.sh", str(OUTBOUND_PORT), str(SIDECAR_GROUP)),
        "env": [each for each in register["env"] if each["name"] in ("POD_IP", "MESH", "MESH_LABEL")],
        "resources": register["resources"],
        "security_context": register["security_context"] | _PRIVILEGES,
        "termination_message_policy": "FallbackToLogsOnError",
    }
    security = {"security_context": register["security_context"] | {"run_as_group": SIDECAR_GROUP}}
    return replace(sidecar, init_containers=[redirect, *(each | security for each in containers)])
