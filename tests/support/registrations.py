"""What the programs of join.sh make of a pod in the mesh."""

import json
import subprocess
from typing import Any

from consul_cluster.addons.mesh.envoy import join_command
from tests.support.image import image_command

POD = {"POD_NAME": "a", "POD_UID": "1", "POD_NAMESPACE": "shop", "POD_IP": "10.0.0.1", "NODE": "consul-mesh-n"}
POD |= {"SERVICE": "web", "PORT": "80", "MESH_PORT": "20000"}


def registrations(**environment: str) -> list[dict[str, Any]]:
    """Return the bodies for catalog/register."""
    *_, annotations, program, _, _ = join_command({})
    jq, pod = image_command("jq"), POD | environment
    read = subprocess.check_output([*jq, "--null-input", "--argjson", "interval", "1", annotations], env=pod)
    command = [*jq, "--compact-output", "--arg", "id", f"{pod['POD_NAME']}-{pod['POD_UID']}", program]
    return [*map(json.loads, subprocess.check_output(command, input=read, env=pod).splitlines())]
