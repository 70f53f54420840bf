"""What all pods of a cluster have in common: user, security context, scheduling, resources."""

from collections.abc import Mapping

import pulumi
from pulumi_kubernetes.core.v1 import (
    AffinityArgsDict,
    ContainerArgsDict,
    EnvVarArgsDict,
    PodAffinityTermArgsDict,
    PodSecurityContextArgsDict,
    PodSpecArgsDict,
    ResourceRequirementsArgsDict,
    SecurityContextArgsDict,
    TolerationArgsDict,
    TopologySpreadConstraintArgsDict,
    VolumeArgsDict,
    WeightedPodAffinityTermArgsDict,
)

from consul_cluster.basics.identity import HOSTNAME_LABEL
from consul_cluster.settings import CoreSettings, ResourceAmounts, Resources, Toleration

# A user ID above 10000 collides with no user of the node (checkov CKV_K8S_40). The pod can run without the image's own
# user, 100, because its files belong to the pod's group.
USER = 10100
_GROUP = 10100

# https://kubernetes.io/docs/concepts/security/pod-security-standards/#restricted
_POD_SECURITY: PodSecurityContextArgsDict = {
    "run_as_non_root": True,
    "fs_group_change_policy": "OnRootMismatch",
    "seccomp_profile": {"type": "RuntimeDefault"},
}
_OWN_USER: PodSecurityContextArgsDict = {"run_as_user": USER, "run_as_group": _GROUP, "fs_group": _GROUP}
CONTAINER_SECURITY: SecurityContextArgsDict = {
    "allow_privilege_escalation": False,
    "read_only_root_filesystem": True,
    "capabilities": {"drop": ["ALL"]},
}

# Lets a pod listen at ports below 1024 without a capability. Pod Security `restricted` allows it.
FIRST_UNPRIVILEGED_PORT = {"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"}

# Readable by the owner and by the group, which is the pod's fsGroup.
FILE_MODE = 0o440


def pod_spec(
    settings: CoreSettings, service_account: str, containers: list[ContainerArgsDict], volumes: list[VolumeArgsDict]
) -> PodSpecArgsDict:
    """Return the spec of a pod without access to Kubernetes' API."""
    spec: PodSpecArgsDict = {
        "containers": containers,
        "volumes": volumes,
        "service_account_name": service_account,
        "automount_service_account_token": False,
        # Kubernetes would set variables such as CONSUL_PORT for each Service, and the consul CLI reads CONSUL_*.
        "enable_service_links": False,
        # OpenShift assigns a user and a group of the namespace's own, and refuses others:
        # https://docs.redhat.com/en/documentation/openshift_container_platform/4.20/html/authentication_and_authorization/managing-pod-security-policies
        "security_context": _POD_SECURITY if settings.openshift else {**_POD_SECURITY, **_OWN_USER},
    }
    if settings.image_pull_secrets:
        spec["image_pull_secrets"] = [{"name": name} for name in settings.image_pull_secrets]
    if settings.priority_class:
        spec["priority_class_name"] = settings.priority_class
    if settings.node_selector:
        spec["node_selector"] = settings.node_selector
    if settings.tolerations:
        spec["tolerations"] = [_toleration(toleration) for toleration in settings.tolerations]
    return spec


def prefer_apart(labels: Mapping[str, str]) -> AffinityArgsDict:
    """Return the affinity that prefers nodes without a pod with these labels."""
    term: PodAffinityTermArgsDict = {
        "topology_key": HOSTNAME_LABEL,
        "label_selector": {"match_labels": labels},
    }
    weighted: WeightedPodAffinityTermArgsDict = {"weight": 100, "pod_affinity_term": term}
    return {"pod_anti_affinity": {"preferred_during_scheduling_ignored_during_execution": [weighted]}}


def node_spread(labels: Mapping[str, str], *, required: bool) -> TopologySpreadConstraintArgsDict:
    """Return the constraint that spreads the pods with these labels evenly over the nodes."""
    return {
        "max_skew": 1,
        "topology_key": HOSTNAME_LABEL,
        "when_unsatisfiable": "DoNotSchedule" if required else "ScheduleAnyway",
        # Ignore tainted nodes when computing skew, so a dead node does not block scheduling.
        "node_taints_policy": "Honor",
        "label_selector": {"match_labels": labels},
    }


def _toleration(toleration: Toleration) -> TolerationArgsDict:
    return TolerationArgsDict(**toleration.model_dump(exclude_none=True))


def field_variables(paths: dict[str, str]) -> list[EnvVarArgsDict]:
    """Return variables whose values are fields of the pod."""
    return [{"name": key, "value_from": {"field_ref": {"field_path": path}}} for key, path in paths.items()]


def variables(values: Mapping[str, pulumi.Input[str]]) -> list[EnvVarArgsDict]:
    """Return a container's environment variables."""
    return [{"name": name, "value": value} for name, value in values.items()]


def requirements(resources: Resources) -> ResourceRequirementsArgsDict:
    """Return Kubernetes resource requests and limits; amounts that are not set are left out."""

    def amounts(wanted: ResourceAmounts) -> dict[str, str]:
        return {name.replace("_", "-"): amount for name, amount in wanted.model_dump(exclude_none=True).items()}

    return {"requests": amounts(resources.requests), "limits": amounts(resources.limits)}
