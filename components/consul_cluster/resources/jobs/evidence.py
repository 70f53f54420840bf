"""Whether Kubernetes has what the settings declare. A resource that `--target` leaves out has its last outputs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, cast

import pulumi
from pulumi_kubernetes.apiextensions import CustomResource
from pulumi_kubernetes.apps.v1 import DaemonSet, StatefulSet
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import ConfigMap
from pulumi_kubernetes.networking.v1 import Ingress

from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.resources.agents.stateful_sets import AgentSpecs, annotated_revision
from consul_cluster.resources.agents.token_secrets import Acl


@dataclass(frozen=True)
class Evidence:
    """Whether each of these runs as declared. It is unknown if the resource has failed, or was not created."""

    servers_spec: pulumi.Output[bool]
    """Whether the servers' StatefulSet has the declared spec, even if a server is not ready."""
    servers: pulumi.Output[bool]
    clients: pulumi.Output[bool]
    config: pulumi.Output[bool]
    """Whether the servers and the clients mount the current ConfigMap."""
    tokens: pulumi.Output[bool]


def gather_evidence(
    specs: AgentSpecs,
    servers: StatefulSet,
    clients: StatefulSet | DaemonSet,
    config: ConfigMap,
    acl: Acl | None,
    acl_jobs: Sequence[Job],
) -> Evidence:
    """Return what the outputs of the resources say."""
    servers_spec = _has_spec(servers, specs.servers)
    return Evidence(
        servers_spec=servers_spec,
        servers=_all(servers_spec, _is_ready(servers)),
        clients=_all(_has_spec(clients, specs.clients), _is_ready(clients)),
        config=_all(_mounts(servers, config), _mounts(clients, config)),
        tokens=_all(*(_has_created(job, acl) for job in acl_jobs if acl)),
    )


def has_host(ingresses: Sequence[Ingress], host: str) -> pulumi.Output[bool]:
    """Return whether the Ingresses exist, and have this host."""
    hosts = [each.spec.rules[0].host.apply(lambda found: found == host) for each in ingresses]
    # One that was not created has its inputs, but no status.
    return _all(*hosts, *(each.status.apply(lambda _: True) for each in ingresses))


def has_hostname(routes: Sequence[CustomResource], host: str) -> pulumi.Output[bool]:
    """Return whether the HTTPRoutes exist, and have this host."""
    specs: list[pulumi.Output[dict[str, Any]]] = [cast("Any", route).spec for route in routes]
    hosts = [spec.apply(lambda found: found["hostnames"] == [host]) for spec in specs]
    # One that was not created has its inputs, but no ID.
    return _all(*hosts, *(route.id.apply(bool) for route in routes))


def has_succeeded(job: Job, environment: Mapping[str, pulumi.Input[str]]) -> pulumi.Output[bool]:
    """Return whether a Job has succeeded with these variables."""
    variables = job.spec.template.spec.containers[0].env
    found = variables.apply(lambda env: {each.name: each.value or "" for each in env})
    same = pulumi.Output.all(environment, found).apply(lambda known: known[0].items() <= known[1].items())
    return _all(same, pulumi.runtime.is_dry_run() or job.status.apply(lambda status: bool(status and status.succeeded)))


def require_agents(evidence: Evidence, name: str) -> pulumi.Output[None]:
    """Return an output that ends the program with a RunError if agents mount a ConfigMap that was replaced."""

    def check(mounted: bool) -> None:
        if not mounted:
            raise pulumi.RunError(
                f"The agents' ConfigMap has changed, but a StatefulSet or DaemonSet of {name} is left out of this "
                "update: Pulumi would delete the ConfigMap that its pods mount. "
                "Run pulumi up without --target and --exclude"
            )

    return evidence.config.apply(check)


def _mounts(agents: StatefulSet | DaemonSet, config: ConfigMap) -> pulumi.Output[bool]:
    volumes = agents.spec.template.spec.volumes
    projected = volumes.apply(lambda found: [each.projected for each in found if each.projected])
    sources = projected.apply(lambda found: [source for each in found for source in each.sources or ()])
    names = sources.apply(lambda found: [each.config_map.name for each in found if each.config_map])
    return pulumi.Output.all(config.metadata.name, names).apply(lambda known: known[0] in known[1])


def _has_spec(agents: StatefulSet | DaemonSet, spec: Mapping[str, object]) -> pulumi.Output[bool]:
    """Compare the hash of the declared spec, because a transform may change the spec itself."""
    found = agents.metadata.apply(lambda metadata: (metadata.annotations or {}).get(REVISION_ANNOTATION))
    return pulumi.Output.all(found, annotated_revision(spec)).apply(lambda known: known[0] == known[1])


def _is_ready(agents: StatefulSet | DaemonSet) -> pulumi.Input[bool]:
    """Return whether all pods are ready. They are not if an earlier update has failed to start them."""
    if pulumi.runtime.is_dry_run():
        return True
    if isinstance(agents, DaemonSet):
        # The number of its pods changes with the nodes.
        return agents.status.apply(lambda _: True)
    ready = agents.status.apply(lambda status: (status and status.ready_replicas) or 0)
    return pulumi.Output.all(ready, agents.spec.replicas).apply(lambda known: known[0] >= known[1])


def _has_created(job: Job, acl: Acl) -> pulumi.Output[bool]:
    """Return whether the ACL Job has succeeded, with a Secret that has the requests for the declared tokens."""
    volumes = job.spec.template.spec.volumes
    secrets = volumes.apply(lambda found: [each.secret.secret_name for each in found if each.secret])
    mounted = pulumi.Output.all(acl.job.metadata.name, secrets).apply(lambda known: known[0] in known[1])
    declared = pulumi.Output.all(acl.job.data, acl.requests).apply(lambda known: {*(known[0] or ())} == {*known[1]})
    return _all(mounted, declared, has_succeeded(job, {}))


def _all(*facts: pulumi.Input[bool]) -> pulumi.Output[bool]:
    return pulumi.Output.all(*facts).apply(all)
