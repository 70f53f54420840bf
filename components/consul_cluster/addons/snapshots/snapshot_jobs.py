"""The Jobs that save snapshots, and that test whether the last one can be restored."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import pulumi
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import ContainerArgsDict, SecretVolumeSourceArgsDict, VolumeArgsDict, VolumeMountArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.snapshots import SCRIPTS
from consul_cluster.addons.snapshots.names import SNAPSHOT, SNAPSHOT_TEST
from consul_cluster.all_settings import Settings
from consul_cluster.engine.order import known_after
from consul_cluster.resources.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.agent_config import servers_url
from consul_cluster.resources.jobs.script_job import Script, create_cron_job, create_job
from consul_cluster.resources.kubernetes.immutable import create_secret
from consul_cluster.resources.kubernetes.pod import CONTAINER_SECURITY, FILE_MODE, requirements
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.resources.trust.keys import Keys

_PROGRAM = SCRIPTS / "snapshots.sh"

_KEYS_DIR = "/snapshots/keys"
_CREDENTIALS_DIR = "/snapshots/credentials"
_CLAIM_DIR = "/snapshots/claim"
_WORK_DIR = "/snapshots/work"
_TOOLS_DIR = "/snapshots/tools"

# How long a run may take, with a snapshot of some GB and a slow connection.
_MINUTES = 60

# How long `pulumi up` waits for a snapshot and its test, also if the claim does not exist.
_UPDATE_MINUTES = 30

# How long the server of a test may take to elect itself.
_LEADER_SECONDS = 60


@dataclass(frozen=True)
class SnapshotScripts:
    """The scripts that save a snapshot, that test the last one, and that do both."""

    save: Script
    test: Script
    save_and_test: Script


def create_snapshot_scripts(
    cluster: AddOnCluster, acl: Acl | None, keys: Keys, opts: pulumi.ResourceOptions
) -> SnapshotScripts:
    """Create the Secret with the snapshots' passwords, and return the scripts that mount it."""
    naming, settings = cluster.naming, cluster.settings
    data = {f"{generation:02}": password for generation, password in keys.snapshot.items()}
    secret = create_secret(f"{naming.name}-snapshot-passwords", cluster, data, opts).metadata.name
    volumes, mounts = _volumes(settings, secret)
    test = Script(
        shell(_PROGRAM, "test"),
        {**_environment(settings), "MAX_AGE_HOURS": str(settings.snapshot_max_age_hours)},
        _LEADER_SECONDS,
        _MINUTES,
        settings.server_resources,
        [_tools(settings)],
        volumes,
        mounts,
    )
    save = replace(
        test,
        command=shell(_PROGRAM, "save"),
        environment={
            **_environment(settings),
            "CONSUL_HTTP_ADDR": servers_url(naming),
            "KEPT": str(settings.snapshots_kept),
            **token_environment(acl),
        },
        volumes=[*volumes, *token_volumes(acl, SNAPSHOT)],
        mounts=[*mounts, *token_mounts(acl)],
    )
    both = replace(save, command=shell(_PROGRAM, "both"), environment={**test.environment, **save.environment})
    return SnapshotScripts(save, test, both)


def create_snapshot_job(
    cluster: AddOnCluster,
    files: AgentFiles,
    scripts: SnapshotScripts,
    after: Sequence[pulumi.CustomResource],
    opts: pulumi.ResourceOptions,
) -> Job:
    """Create the Job that saves a snapshot and tests it, in the image that is declared, after the resources `after`.

    So `pulumi up` fails if snapshots cannot be saved, or if another version of Consul cannot read the data.
    """
    # $IMAGE also makes the Job wait for `after`, without a dependency in the stack's state.
    image = known_after(after, pulumi.Output.from_input(cluster.settings.image))
    environment = {**scripts.save_and_test.environment, "IMAGE": image}
    script = replace(scripts.save_and_test, environment=environment, minutes=_UPDATE_MINUTES)
    return create_job(cluster.naming.of(SNAPSHOT), cluster, files, script, opts)


def create_snapshot_cron_jobs(
    cluster: AddOnCluster, files: AgentFiles, scripts: SnapshotScripts, opts: pulumi.ResourceOptions
) -> None:
    """Create a CronJob that saves snapshots, and one that restores the last one in a temporary Consul server."""
    naming, settings = cluster.naming, cluster.settings
    for name, schedule, script in (
        (naming.of(SNAPSHOT), settings.snapshot_schedule, scripts.save),
        (naming.of(SNAPSHOT_TEST), settings.snapshot_test_schedule, scripts.test),
    ):
        create_cron_job(name, schedule, cluster, files, script, opts)


def _environment(settings: Settings) -> dict[str, pulumi.Input[str]]:
    return {
        "RESTIC_REPOSITORY": f"s3:{settings.snapshot_url}" if settings.snapshot_url else _CLAIM_DIR,
        "RESTIC_CACHE_DIR": f"{_WORK_DIR}/cache",
        "TMPDIR": _WORK_DIR,
        # Pods have other names, and snapshots are grouped by host.
        "RESTIC_HOST": "consul",
        "WORK": _WORK_DIR,
        "TOOLS": _TOOLS_DIR,
        "KEYS_DIR": _KEYS_DIR,
        "CREDENTIALS_DIR": _CREDENTIALS_DIR,
    }


def _volumes(
    settings: Settings, passwords: pulumi.Output[str]
) -> tuple[Sequence[VolumeArgsDict], Sequence[VolumeMountArgsDict]]:
    """Return the volumes for all scripts, and where they are mounted."""
    volumes: list[VolumeArgsDict] = [
        {"name": "keys", "secret": {"secret_name": passwords, "default_mode": FILE_MODE}},
        {"name": "tools", "empty_dir": {}},
        {"name": "work", "empty_dir": {}},
    ]
    mounts: list[VolumeMountArgsDict] = [
        {"name": "keys", "mount_path": _KEYS_DIR, "read_only": True},
        {"name": "tools", "mount_path": _TOOLS_DIR, "read_only": True},
        {"name": "work", "mount_path": _WORK_DIR},
    ]
    if settings.snapshot_url:
        credentials = settings.snapshot_credentials
        # Optional, so that the script fails with a message if the Secret is missing. Otherwise the pod would wait.
        secret: SecretVolumeSourceArgsDict = {"secret_name": credentials, "default_mode": FILE_MODE, "optional": True}
        volumes.append({"name": "credentials", "secret": secret})
        mounts.append({"name": "credentials", "mount_path": _CREDENTIALS_DIR, "read_only": True})
    else:
        volumes.append({"name": "claim", "persistent_volume_claim": {"claim_name": settings.snapshot_claim}})
        mounts.append({"name": "claim", "mount_path": _CLAIM_DIR})
    return volumes, mounts


def _tools(settings: Settings) -> ContainerArgsDict:
    """Return an init container that copies `restic`: the scripts need it beside `consul`, and no image has both."""
    return {
        "name": "restic",
        "image": settings.snapshot_image,
        "command": ["cp", "/usr/bin/restic", _TOOLS_DIR],
        "resources": requirements(settings.client_resources),
        "security_context": CONTAINER_SECURITY,
        "volume_mounts": [{"name": "tools", "mount_path": _TOOLS_DIR}],
    }
