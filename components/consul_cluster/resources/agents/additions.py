"""What the cluster's owner adds to the agents' pods: files and sidecars. Pure."""

from pulumi_kubernetes.core.v1 import ContainerArgsDict, VolumeArgsDict, VolumeMountArgsDict

from consul_cluster.resources.kubernetes.pod import CONTAINER_SECURITY, FILE_MODE, requirements, variables
from consul_cluster.settings import CoreSettings, Sidecar

TEMPORARY_MOUNT: VolumeMountArgsDict = {"name": "tmp", "mount_path": "/tmp"}  # noqa: S108 - a volume of the pod's own
"""The only writable directory of a container, except the agent's data directory."""


def extra_volumes(settings: CoreSettings) -> list[VolumeArgsDict]:
    """Return a volume for each of `extra_volumes`."""
    volumes: list[VolumeArgsDict] = []
    for number, extra in enumerate(settings.extra_volumes):
        volume: VolumeArgsDict = {"name": _volume(number)}
        if extra.secret:
            volume["secret"] = {"secret_name": extra.secret, "default_mode": FILE_MODE}
        elif extra.config_map:
            volume["config_map"] = {"name": extra.config_map, "default_mode": FILE_MODE}
        volumes.append(volume)
    return volumes


def extra_mounts(settings: CoreSettings) -> list[VolumeMountArgsDict]:
    """Return the mounts of `extra_volumes`, for agents and their sidecars."""
    return [
        {"name": _volume(number), "mount_path": extra.mount_path, "read_only": True}
        for number, extra in enumerate(settings.extra_volumes)
    ]


def sidecars(settings: CoreSettings) -> list[ContainerArgsDict]:
    """Return the containers that run beside each agent."""
    containers: list[ContainerArgsDict] = []
    for sidecar in settings.sidecars:
        container: ContainerArgsDict = {
            "name": sidecar.name,
            "image": sidecar.image,
            "env": variables(sidecar.environment),
            "resources": requirements(sidecar.resources),
            "security_context": CONTAINER_SECURITY,
            # `consul-cluster status` shows the last line of the log of a container that does not start.
            "termination_message_policy": "FallbackToLogsOnError",
            "volume_mounts": [{**TEMPORARY_MOUNT, "name": _temporary(sidecar)}, *extra_mounts(settings)],
        }
        if sidecar.command:
            container["command"] = [*sidecar.command]
        if sidecar.args:
            container["args"] = [*sidecar.args]
        containers.append(container)
    return containers


def sidecar_volumes(settings: CoreSettings) -> list[VolumeArgsDict]:
    """Return a volume for the temporary files of each sidecar.

    The agent's /tmp is its own: servers write snapshots there, with all keys and tokens.
    """
    return [{"name": _temporary(sidecar), "empty_dir": {}} for sidecar in settings.sidecars]


def _temporary(sidecar: Sidecar) -> str:
    return f"{TEMPORARY_MOUNT['name']}-{sidecar.name}"


def _volume(number: int) -> str:
    return f"extra-{number}"
