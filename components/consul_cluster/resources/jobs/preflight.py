"""The pre-flight check: `pulumi up` changes the servers and the gossip keys only if this Job succeeds."""

from typing import NamedTuple

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.basics.consul_versions import dotted
from consul_cluster.basics.image_references import oldest_source, tag_version
from consul_cluster.resources.agents.additions import extra_mounts, extra_volumes
from consul_cluster.resources.agents.memory import NEED_METRICS, limit_bytes, with_memory
from consul_cluster.resources.agents.mounts import (
    CONFIG_MOUNT,
    GOSSIP_MOUNT,
    MANAGEMENT_MOUNT,
    gossip_volume,
    management_volume,
)
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.agent_config import (
    CONFIG_DIR,
    HTTPS_PORT,
    KEYRING,
    MANAGEMENT_DIR,
    RELOAD_MINUTES,
    election_seconds,
)
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.jobs.evidence import has_succeeded
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, Script, create_job
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.scripts import IMAGE_PROGRAMS, in_sequence
from consul_cluster.resources.trust.keys import Keys
from consul_cluster.settings import MOST_SERVERS

# A new server needs 10 s of stable health (server_stabilization_time). On a busy machine, autopilot may take a healthy
# server for unhealthy for some seconds (last_contact_threshold, 200 ms).
_TIMEOUT_SECONDS = 120

# How long the check may wait until the members answer with their need of memory, and then with their keys.
_ANSWERS_MINUTES = 2 * _TIMEOUT_SECONDS // 60

# What the check itself needs, so that it can refuse a smaller limit of the clients.
_LEAST_MEMORY = "128Mi"

# A server leaves within 90 s and Raft confirms it within 30 s, or the check fails (preflight.sh).
_MINUTES_TO_LEAVE = 3

STUCK_FILE = "/dev/shm/stuck-servers"  # noqa: S108 - the pod's only writable folder
"""Where the program tells the check which servers will not come back."""


class Preflight(NamedTuple):
    """The check's Job, and whether it checks what is declared. It does not if `--target` has left a part of it out."""

    job: Job
    current: pulumi.Output[bool]


def create_preflight(
    cluster: Cluster,
    files: AgentFiles,
    keys: Keys,
    acl: Acl | None,
    revision: pulumi.Output[str],
    opts: pulumi.ResourceOptions,
) -> Preflight:
    """Create the Job that checks the running cluster, and makes servers leave that are no longer declared.

    Other generations of keys, or a changed `revision`, the hash of the servers' spec, run it again. It uses the
    management token, because it runs before the ACL Job updates the policies of the other tokens.
    """
    naming, settings = cluster.naming, cluster.settings
    interruptions = cluster.update.interruptions
    management_volumes = [management_volume(acl)] if acl else []
    management_mounts = [MANAGEMENT_MOUNT] if acl else []
    script = Script(
        in_sequence(SCRIPTS / "check_image.sh", SCRIPTS / "preflight.sh"),
        {
            "IMAGE": settings.image,
            "PROGRAMS": " ".join(IMAGE_PROGRAMS),
            "CONFIG_DIR": CONFIG_DIR,
            "SERVER_SERVICE": naming.host(naming.name),
            "HTTPS_PORT": str(HTTPS_PORT),
            "SERVERS": " ".join(naming.server_pods(settings.server_replicas)),
            "EVERY_SERVER": " ".join(naming.server_pods(MOST_SERVERS)),
            "REVISION": revision,
            "GOSSIP_FINGERPRINTS": keys.gossip_fingerprints,
            "KEYRING": KEYRING,
            "STUCK_FILE": STUCK_FILE,
            "RELOAD_TIMEOUT": str(RELOAD_MINUTES * 60),
            "ELECTION_SECONDS": str(election_seconds(settings)),
            "OLDEST_SOURCE": dotted(oldest_source(tag_version(settings.image))),
            "SERVER_MEMORY": str(limit_bytes(settings.server_resources) or ""),
            "CLIENT_MEMORY": str(limit_bytes(settings.client_resources) or ""),
            "NEED_METRICS": "|".join(NEED_METRICS),
            "CLIENT_SERVICE": naming.host(naming.clients),
            "ALLOW_DEGRADED": str(settings.allow_degraded).lower(),
            "STARTS_OVER": str(cluster.update.starts_over).lower(),
            **({"INTERRUPTIONS": str(interruptions)} if interruptions else {}),
            **({"MANAGEMENT_DIR": MANAGEMENT_DIR} if acl else {}),
        },
        _TIMEOUT_SECONDS,
        minutes=JOB_MINUTES
        + RELOAD_MINUTES
        + _ANSWERS_MINUTES
        + (cluster.update.servers_so_far - settings.server_replicas) * _MINUTES_TO_LEAVE,
        resources=with_memory(settings.client_resources, _LEAST_MEMORY),
        # If a Secret or a ConfigMap of extra_volumes is missing, this Job does not start, instead of a server.
        volumes=[
            {"name": CONFIG_MOUNT["name"], "config_map": {"name": files.config.metadata.name}},
            # The first update creates this Secret after the check.
            gossip_volume(files.gossip_secret, optional=True),
            *management_volumes,
            *extra_volumes(settings),
        ],
        mounts=[
            CONFIG_MOUNT,
            GOSSIP_MOUNT,
            *management_mounts,
            *extra_mounts(settings),
        ],
    )
    job = create_job(naming.preflight, cluster, files, script, opts)
    has_files = files.config.data.apply(lambda data: data == files.config_files)
    return Preflight(job, pulumi.Output.all(has_succeeded(job, script.environment), has_files).apply(all))
