"""Whether Kubernetes has what the settings declare. A resource that `--target` leaves out has its last outputs."""

from collections.abc import Sequence
from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.apps.v1 import DaemonSet, StatefulSet
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import ConfigMap
from pulumi_kubernetes.networking.v1 import Ingress

from consul_cluster.agents.token_secrets import Acl
from consul_cluster.settings import Settings


@dataclass(frozen=True)
class Evidence:
    """Whether each of these runs as declared. It is unknown if the resource has failed, or was not created."""

    image: pulumi.Input[bool]
    servers: pulumi.Input[bool]
    clients: pulumi.Input[bool]
    tokens: pulumi.Input[bool]
    ingress: pulumi.Input[bool]
    config: pulumi.Output[bool]


def gather_evidence(
    settings: Settings,
    servers: StatefulSet,
    clients: StatefulSet | DaemonSet,
    config: ConfigMap,
    acl: Acl | None,
    acl_jobs: Sequence[Job],
    ingresses: Sequence[Ingress],
) -> Evidence:
    """Return what the outputs of the resources say."""
    image = servers.spec.template.spec.containers[0].image.apply(lambda image: image == settings.image)
    hosts = pulumi.Output.all(*(each.spec.rules[0].host for each in ingresses))
    return Evidence(
        image=_all(image, _is_ready(servers)),
        servers=_has_replicas(servers, settings.server_replicas),
        clients=_has_replicas(clients, settings.client_replicas)
        if isinstance(clients, StatefulSet)
        else clients.status.apply(lambda _: True),
        tokens=_all(*(_has_created(job, acl) for job in acl_jobs)) if acl else True,
        ingress=hosts.apply(lambda found: all(host == settings.ingress_host for host in found)),
        config=_mounts(servers, config),
    )


def require_servers(evidence: Evidence, name: str) -> None:
    """End the program with a RunError if the servers still mount a ConfigMap that Pulumi has replaced."""

    def check(mounted: bool) -> None:
        if not mounted:
            raise pulumi.RunError(
                f"The agents' ConfigMap has changed, but the StatefulSet {name} is left out of this update: Pulumi "
                "would delete the ConfigMap that the servers mount. Run pulumi up without --target and --exclude"
            )

    evidence.config.apply(check)


def _mounts(agents: StatefulSet, config: ConfigMap) -> pulumi.Output[bool]:
    volumes = agents.spec.template.spec.volumes
    sources = volumes.apply(
        lambda found: [one for each in found if each.projected for one in each.projected.sources or ()]
    )
    names = sources.apply(lambda found: [each.config_map.name for each in found if each.config_map])
    return pulumi.Output.all(config.metadata.name, names).apply(lambda known: known[0] in known[1])


def _has_replicas(agents: StatefulSet, declared: int) -> pulumi.Output[bool]:
    return _all(agents.spec.replicas.apply(lambda replicas: replicas == declared), _is_ready(agents))


def _is_ready(agents: StatefulSet) -> pulumi.Input[bool]:
    """Return whether all pods are ready. They are not if an earlier update has failed to start them."""
    if pulumi.runtime.is_dry_run():
        return True
    ready = agents.status.apply(lambda status: (status and status.ready_replicas) or 0)
    return pulumi.Output.all(ready, agents.spec.replicas).apply(lambda known: known[0] >= known[1])


def _has_created(job: Job, acl: Acl) -> pulumi.Output[bool]:
    """Return whether the ACL Job has succeeded, with a Secret that has the requests for the declared tokens."""
    volumes = job.spec.template.spec.volumes
    secrets = volumes.apply(lambda found: [each.secret.secret_name for each in found if each.secret])
    mounted = pulumi.Output.all(acl.job.metadata.name, secrets).apply(lambda known: known[0] in known[1])
    declared = pulumi.Output.all(acl.job.data, acl.requests).apply(lambda known: {*(known[0] or ())} == {*known[1]})
    succeeded = pulumi.runtime.is_dry_run() or job.status.apply(lambda status: bool(status and status.succeeded))
    return _all(mounted, declared, succeeded)


def _all(*facts: pulumi.Input[bool]) -> pulumi.Output[bool]:
    return pulumi.Output.all(*facts).apply(all)
