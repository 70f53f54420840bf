"""The sidecar that registers a pod with Consul. How it works: README.md beside this file."""

from dataclasses import dataclass, field
from pathlib import Path

from pulumi_kubernetes.core.v1 import (
    ContainerArgsDict,
    LifecycleArgsDict,
    SecurityContextArgsDict,
    VolumeArgsDict,
    VolumeProjectionArgsDict,
)

from consul_cluster.addons.catalog import SCRIPTS
from consul_cluster.addons.catalog.names import REGISTRATION, RUN_DIR, container_name
from consul_cluster.addons.catalog.settings import DEFAULT_REGISTRATION_RESOURCES
from consul_cluster.addons.syncs.program.annotations import CONTAINERS, PREFIX, SIDECAR_ANNOTATIONS
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from consul_cluster.resources.kubernetes.pod import CONTAINER_SECURITY, USER, field_variables, requirements, variables
from consul_cluster.resources.kubernetes.scripts import shell, without_comments
from consul_cluster.settings import Resources

DRAIN_SECONDS = 5
"""How long an application goes on after its pod is deleted: for the sidecar, and for callers who have just found it."""

_IDENTITY_DIR = "/consul/identity"

_FIELDS = {
    "POD_NAME": "metadata.name",
    "POD_NAMESPACE": "metadata.namespace",
    "POD_UID": "metadata.uid",
    "POD_IP": "status.podIP",
    "SERVICE": "spec.serviceAccountName",
    **{name.upper(): f"metadata.annotations['{PREFIX}{name}']" for name in SIDECAR_ANNOTATIONS},
    "CONTAINERS": f"metadata.annotations['{CONTAINERS}']",
}


@dataclass(frozen=True)
class Sidecar:
    """What a pod template needs, besides its annotations, to become an instance of a service."""

    init_containers: list[ContainerArgsDict]
    volumes: list[VolumeArgsDict]
    lifecycle: LifecycleArgsDict
    """For the application's containers: it delays their stop until the instance is deregistered."""
    labels: dict[str, str] = field(default_factory=dict[str, str])
    """For the pod."""


def registration_sidecar(
    *,
    namespace: str,
    image: str,
    name: str = AGENT,
    openshift: bool = False,
    registration_resources: Resources = DEFAULT_REGISTRATION_RESOURCES,
) -> Sidecar:
    """Return what `registerPods` adds to a pod, for Kubernetes 1.30 and later.

    `namespace` and `image` are outputs of the cluster, and `name` is the name of its component. The other arguments are
    like the settings of their names.
    """
    naming = Naming(name, namespace)
    own = container_name(naming)
    security: SecurityContextArgsDict = {
        **CONTAINER_SECURITY,
        "run_as_non_root": True,
        "seccomp_profile": {"type": "RuntimeDefault"},
    }
    environment = {
        "CLIENT_URL": f"https://{naming.host(naming.clients)}:{HTTPS_PORT}",
        "CONFIG_PATH": f"/api/v1/namespaces/{namespace}/configmaps/{naming.of(REGISTRATION)}",
        "ACCOUNT_DIR": _IDENTITY_DIR,
    }
    container: ContainerArgsDict = {
        "name": own,
        "image": image,
        "restart_policy": "Always",
        "command": sidecar_command(),
        "working_dir": RUN_DIR,
        "env": [*variables(environment), *field_variables(_FIELDS)],
        # With shareProcessNamespace, the script is not process 1.
        "lifecycle": {"pre_stop": {"exec_": {"command": ["sh", "-c", f"kill -USR1 $(cat {RUN_DIR}/pid)"]}}},
        "resources": requirements(registration_resources),
        "security_context": security if openshift else {**security, "run_as_user": USER},
        "volume_mounts": [
            {"name": f"{own}-run", "mount_path": RUN_DIR},
            {"name": f"{own}-identity", "mount_path": _IDENTITY_DIR, "read_only": True},
        ],
    }
    identity: list[VolumeProjectionArgsDict] = [
        {"service_account_token": {"path": "token"}},
        {"config_map": {"name": "kube-root-ca.crt"}},
    ]
    volumes: list[VolumeArgsDict] = [
        {"name": f"{own}-run", "empty_dir": {"medium": "Memory"}},
        {"name": f"{own}-identity", "projected": {"sources": identity}},
    ]
    return Sidecar([container], volumes, sleep_before_stop(DRAIN_SECONDS))


def sleep_before_stop(seconds: int) -> LifecycleArgsDict:
    """Return the hook that delays the stop of a container."""
    return {"pre_stop": {"sleep": {"seconds": seconds}}}


def sidecar_command() -> list[str]:
    """Return the command of the sidecar outside the mesh."""
    filters = (jq_program("health.jq"), jq_program("text.jq", "annotations.jq"), jq_program("definition.jq"))
    return shell(SCRIPTS / "register.sh", *filters)


def jq_program(*names: str, folder: Path = SCRIPTS) -> str:
    """Return the files with these names as one program."""
    return "".join(without_comments((folder / name).read_text("utf-8")) for name in names)
