"""The Job that writes ACL policies and tokens, and runs the steps of add-ons. Only pods can reach Consul's API."""

import json
from collections.abc import Sequence

import pulumi
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import VolumeArgsDict, VolumeMountArgsDict

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.engine.order import known_after
from consul_cluster.resources.agents.additions import TEMPORARY_MOUNT
from consul_cluster.resources.agents.mounts import MANAGEMENT_MOUNT, management_volume
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.acl_tokens import (
    ACCESS_POLICY_PREFIX,
    DESCRIPTION_PREFIX,
    INITIAL_MANAGEMENT,
    LOGIN_DESCRIPTION,
    STEP_REFUSED,
    login_methods,
    namespace_methods,
)
from consul_cluster.resources.consul.agent_config import ACL_DIR, MANAGEMENT_DIR, RELOAD_MINUTES, servers_url
from consul_cluster.resources.contribution import STEP_FILES_DIR, Contribution
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.jobs.login_reviewer import create_reviewer
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, Script, create_job, run_of
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.pod import FILE_MODE
from consul_cluster.resources.kubernetes.scripts import in_sequence
from consul_cluster.state.record import USED_VARIABLE

# Servers with expired certificates answer no call, so wait until they have reloaded, and two minutes more.
_MINUTES = RELOAD_MINUTES + 2

# The servers have just accepted the ACLs, so only an election can delay a later step.
_STEP_SECONDS = 60


def create_acl_job(
    cluster: Cluster,
    files: AgentFiles,
    acl: Acl | None,
    added: Contribution,
    preflight: Job,
    after: Sequence[pulumi.CustomResource],
    opts: pulumi.ResourceOptions,
) -> list[Job]:
    """Create the Job, after the resources `after`; none without ACLs. Agents retry until their tokens exist.

    It runs again after each run of the pre-flight check, so it creates lost tokens again.
    """
    if acl is None:
        return []
    settings, steps = cluster.settings, added.acl_steps
    environment: dict[str, pulumi.Input[str]] = {
        "ACL_DIR": ACL_DIR,
        "MANAGEMENT_DIR": MANAGEMENT_DIR,
        "CONSUL_HTTP_ADDR": servers_url(cluster.naming),
        "DESCRIPTION_PREFIX": DESCRIPTION_PREFIX,
        "INITIAL_MANAGEMENT": INITIAL_MANAGEMENT,
        "PREFLIGHT": known_after(after, run_of(preflight)),
        "LOGINS": " ".join(login_methods(settings.service_logins)),
        # Separate from LOGINS, because a variable has at most 128 KiB.
        "NAMESPACE_LOGINS": " ".join(namespace_methods(settings.login_namespaces)),
        "ACCESS_LOGINS": " ".join(login_methods(settings.access_logins)),
        "ACCESS_POLICY_PREFIX": ACCESS_POLICY_PREFIX,
        "RESERVED_NAMES": "|".join([cluster.naming.reserved_services, *settings.reserved_names]),
        "RESERVATIONS": json.dumps(added.implied_owners),
        "LOGIN_DESCRIPTION": LOGIN_DESCRIPTION,
        USED_VARIABLE: " ".join(added.used),
        "STEP_TIMEOUT": str(_STEP_SECONDS),
        "REFUSED": str(STEP_REFUSED),
        **{name: value for step in steps for name, value in step.environment.items()},
    }
    secrets = {"tokens": acl.job}
    if settings.has_logins:
        secrets["reviewer"] = reviewer = create_reviewer(cluster, opts)
        # Consul keeps a copy of the Secret, which changes if Kubernetes gets another CA.
        environment["REVIEWER"] = pulumi.Output.unsecret(
            reviewer.data.apply(lambda data: fingerprint(json.dumps(data, sort_keys=True)))
        )
    # Pulumi shows the log of a failed Job as the error. It begins with the cause, because a success prints nothing.
    script = Script(
        in_sequence(SCRIPTS / "apply_acls.sh", *(step.program for step in steps)),
        environment,
        _MINUTES * 60,
        minutes=JOB_MINUTES + RELOAD_MINUTES,
        volumes=[
            management_volume(acl),
            *(
                VolumeArgsDict(name=name, secret={"secret_name": secret.metadata.name, "default_mode": FILE_MODE})
                for name, secret in secrets.items()
            ),
            {"name": "policies", "config_map": {"name": acl.policies.metadata.name}},
            {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}},
        ],
        mounts=[
            MANAGEMENT_MOUNT,
            TEMPORARY_MOUNT,
            *(VolumeMountArgsDict(name=name, mount_path=f"{ACL_DIR}/{name}", read_only=True) for name in secrets),
            VolumeMountArgsDict(name="policies", mount_path=STEP_FILES_DIR, read_only=True),
        ],
    )
    return [create_job(cluster.naming.acl, cluster, files, script, opts)]
