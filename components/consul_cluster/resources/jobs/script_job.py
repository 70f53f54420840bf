"""Jobs that run a shell script against the servers, and run it again when an input changes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import pulumi
from pulumi_kubernetes.batch.v1 import CronJob, Job, JobSpecArgsDict
from pulumi_kubernetes.core.v1 import (
    ContainerArgsDict,
    PodSpecArgsDict,
    PodTemplateSpecArgsDict,
    VolumeArgsDict,
    VolumeMountArgsDict,
)
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.resources.agents.mounts import TLS_MOUNT, tls_volume
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, HTTPS_PORT, TLS_DIR
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.lint_waivers import TOKEN_WAIVER, waivers
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.pod import CONTAINER_SECURITY, pod_spec, requirements, variables
from consul_cluster.resources.kubernetes.wait_reasons import watch_job
from consul_cluster.settings import Resources

# How long a Job may take: 5 minutes until its pod runs, on a new node with an image to pull, and 2 for the script.
JOB_MINUTES = 7

# The exit codes of a container that got SIGKILL or SIGTERM, and of one whose node lost power.
_KILLED = [137, 143, 255]


@dataclass(frozen=True)
class Script:
    """A shell script that calls the servers, and what it needs in addition to the CA certificate.

    The script must stop waiting for the cluster, and fail with a message, after
    `timeout_seconds`, which it gets as $TIMEOUT. Kubernetes ends the Job after `minutes`. `resources` are by default
    those of a client. The init containers `before` run first. With `calls_kubernetes`, the pod has the token of its
    ServiceAccount. `account` is another ServiceAccount than that with the Job's name.
    """

    command: Sequence[str]
    environment: Mapping[str, pulumi.Input[str]]
    timeout_seconds: int
    minutes: int = JOB_MINUTES
    resources: Resources | None = None
    before: Sequence[ContainerArgsDict] = ()
    volumes: Sequence[VolumeArgsDict] = field(default_factory=list[VolumeArgsDict])
    mounts: Sequence[VolumeMountArgsDict] = field(default_factory=list[VolumeMountArgsDict])
    calls_kubernetes: bool = False
    account: str = ""


def run_of(job: Job) -> pulumi.Output[str]:
    """Return what changes whenever the Job runs again: its generated name, which a saved plan also has."""
    return job.metadata.apply(lambda metadata: metadata.name or "")


def create_job(name: str, cluster: Cluster, files: AgentFiles, script: Script, opts: pulumi.ResourceOptions) -> Job:
    """Create a Job with the ServiceAccount `name`."""
    metadata: ObjectMetaArgsDict = {"namespace": cluster.namespace, "labels": cluster.naming.workload_labels(name)}
    spec = job_spec(name, cluster, files, script)
    return awaited_job(name, metadata, waivers(cluster.settings), spec, script.minutes, opts)


def create_check(
    name: str,
    cluster: Cluster,
    container: ContainerArgsDict,
    annotations: Mapping[str, str],
    opts: pulumi.ResourceOptions,
    advice: str = "",
) -> Job:
    """Create a Job whose one container needs no file and calls nobody. `advice` says what to do about its image."""
    labels, settings = cluster.naming.workload_labels(name), cluster.settings
    template: PodTemplateSpecArgsDict = {
        "metadata": with_extra({"labels": labels}, settings.extra_metadata.pods),
        "spec": {**pod_spec(settings, name, [container], []), "restart_policy": "Never"},
    }
    metadata: ObjectMetaArgsDict = {"namespace": cluster.namespace, "labels": labels}
    return awaited_job(name, metadata, annotations, once(template, JOB_MINUTES), JOB_MINUTES, opts, advice)


def awaited_job(
    name: str,
    metadata: ObjectMetaArgsDict,
    annotations: Mapping[str, str],
    spec: JobSpecArgsDict,
    minutes: int,
    opts: pulumi.ResourceOptions,
    advice: str = "",
) -> Job:
    """Create a Job that Kubernetes ends after `minutes`, and for which the update waits.

    A Job's pod template is immutable, so a change of the script, its environment or an immutable object that it mounts
    replaces the Job and runs the script again. The next `pulumi up` also replaces a failed Job (replaceUnready).
    """
    # Pulumi waits longer than Kubernetes, whose limit decides: Pulumi's begins anew with each event of a pod.
    options = pulumi.ResourceOptions(
        custom_timeouts=pulumi.CustomTimeouts(create=f"{minutes + 1}m"),
        # Kubernetes allows no other way to change it, and Pulumi does not know this.
        replace_on_changes=["spec.podFailurePolicy"],
        hooks=watch_job(name, minutes, opts, advice),
    )
    return Job(
        name,
        metadata={**metadata, "annotations": {"pulumi.com/replaceUnready": "true", **annotations}},
        spec=spec,
        opts=pulumi.ResourceOptions.merge(opts, options),
    )


def create_cron_job(
    name: str, schedule: str, cluster: Cluster, files: AgentFiles, script: Script, opts: pulumi.ResourceOptions
) -> CronJob:
    """Create a CronJob with the ServiceAccount `name`."""
    annotations = waivers(cluster.settings) | (TOKEN_WAIVER if script.calls_kubernetes else {})
    return CronJob(
        name,
        metadata={**cluster.metadata(name), "annotations": annotations},
        spec={
            "schedule": schedule,
            # By default, the time zone is that of the kube-controller-manager.
            "time_zone": "Etc/UTC",
            "concurrency_policy": "Forbid",
            # Run also if the controller was away at the time.
            "starting_deadline_seconds": 3600,
            "successful_jobs_history_limit": 1,
            "failed_jobs_history_limit": 3,
            "job_template": {"spec": job_spec(name, cluster, files, script)},
        },
        opts=opts,
    )


def job_spec(name: str, cluster: Cluster, files: AgentFiles, script: Script) -> JobSpecArgsDict:
    """Return the spec of a Job that runs the script with the ServiceAccount `name`."""
    return once(script_pod(name, cluster, files, script, "Never"), script.minutes)


def script_pod(
    name: str, cluster: Cluster, files: AgentFiles, script: Script, restart_policy: str
) -> PodTemplateSpecArgsDict:
    """Return a pod that runs the script with the ServiceAccount `name`."""
    naming, settings = cluster.naming, cluster.settings
    environment: dict[str, pulumi.Input[str]] = {
        # This Service also lists servers that are not ready yet.
        "CONSUL_HTTP_ADDR": f"https://{naming.host(naming.name)}:{HTTPS_PORT}",
        "CONSUL_CACERT": f"{TLS_DIR}/{CA_CERTIFICATE}",
        "TIMEOUT": str(script.timeout_seconds),
        **cluster.update.environment,
        **script.environment,
    }
    container: ContainerArgsDict = {
        **script_container(settings.image, script.command, environment, script.resources or settings.client_resources),
        "volume_mounts": [TLS_MOUNT, *script.mounts],
    }
    pod: PodSpecArgsDict = {
        **pod_spec(settings, script.account or name, [container], [tls_volume(files.server_secret), *script.volumes]),
        "restart_policy": restart_policy,
        "automount_service_account_token": script.calls_kubernetes,
    }
    if script.before:
        pod["init_containers"] = [*script.before]
    metadata = with_extra({"labels": naming.workload_labels(name)}, settings.extra_metadata.pods)
    return {"metadata": metadata, "spec": pod}


def script_container(
    image: str, command: Sequence[str], environment: Mapping[str, pulumi.Input[str]], resources: Resources
) -> ContainerArgsDict:
    """Return a container that runs one command."""
    return {
        "name": "script",
        "image": image,
        "command": [*command],
        "env": variables(environment),
        # `pulumi up` shows the last lines of the log if the script fails.
        "termination_message_policy": "FallbackToLogsOnError",
        "resources": requirements(resources),
        "security_context": CONTAINER_SECURITY,
    }


def once(template: PodTemplateSpecArgsDict, minutes: int) -> JobSpecArgsDict:
    """Return the spec of a Job whose pod runs a script to its end, in at most `minutes`."""
    return {
        # Kubernetes repeats only a script that did not end by itself: the script retries until its timeout.
        # Pulumi does not notice a Job that failed by the action FailJob, and would wait on.
        "backoff_limit": 0,
        "pod_failure_policy": {
            "rules": [
                {"action": "Ignore", "on_exit_codes": {"operator": "In", "values": _KILLED}},
                {"action": "Ignore", "on_pod_conditions": [{"type": "DisruptionTarget", "status": "True"}]},
            ]
        },
        "active_deadline_seconds": minutes * 60,
        "template": template,
    }
