"""Make Kubernetes' DNS forward Consul's names to the agents: docs/how-to/addons/dns.md."""

import hashlib
import json

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import ConfigMapPatch, PodTemplateSpecArgsDict, Service, ServiceAccount
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict
from pulumi_kubernetes.networking.v1 import NetworkPolicy

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.dns import SCRIPTS
from consul_cluster.basics.identity import ACCOUNT_DIR, DNS_NAMESPACE
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, awaited_job, once, script_container
from consul_cluster.resources.kubernetes.deployments import create_deployment
from consul_cluster.resources.kubernetes.lint_waivers import PROBE_WAIVER, TOKEN_WAIVER, waivers
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.pod import pod_spec
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.resources.network.services import coredns_block
from consul_cluster.settings import ResourceAmounts, Resources

PROGRAM = SCRIPTS / "corefile.sh"

# A kubelet updates the files of a ConfigMap within 90 s, and CoreDNS looks at them every 15 to 45 s.
_LOAD_MINUTES = 3
_MINUTES = JOB_MINUTES + _LOAD_MINUTES

_PART_OF = "app.kubernetes.io/part-of"

_RESOURCES = Resources(
    requests=ResourceAmounts(cpu="10m", memory="16Mi", ephemeral_storage="16Mi"),
    limits=ResourceAmounts(cpu="500m", memory="64Mi", ephemeral_storage="64Mi"),
)


def create_cluster_dns(cluster: AddOnCluster, dns: Service, opts: pulumi.ResourceOptions) -> None:
    """Add the server block to CoreDNS's configuration, if the settings allow it. A destroy removes it.

    The pods are in CoreDNS's namespace: docs/adr/0039-a-pod-edits-the-corefile.md.
    """
    if cluster.settings.cluster_dns not in ("coredns", "coredns-custom"):
        return
    block = coredns_block(cluster, dns)
    # A pod needs them until it has ended.
    permitted = _after(opts, *_create_account(cluster, opts), _create_policy(cluster, opts))
    if key := _custom_key(cluster):
        # Kubernetes refuses the same key of a second cluster as a conflict.
        ConfigMapPatch(
            cluster.naming.dns_service,
            metadata={"namespace": DNS_NAMESPACE, "name": "coredns-custom"},
            data={key: block},
            opts=_after(opts, _create_check(cluster, block, "zone", permitted)),
        )
    else:
        _create_check(cluster, block, "resolve", _after(permitted, _create_editor(cluster, block, permitted)))


def _after(opts: pulumi.ResourceOptions, *resources: pulumi.Resource) -> pulumi.ResourceOptions:
    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=resources))


def _custom_key(cluster: AddOnCluster) -> str:
    """Return the cluster's key in the ConfigMap coredns-custom; empty if it has none."""
    return f"{cluster.settings.domain}.server" if cluster.settings.cluster_dns == "coredns-custom" else ""


def _create_editor(cluster: AddOnCluster, block: pulumi.Output[str], opts: pulumi.ResourceOptions) -> Deployment:
    """Create the pod that keeps the block in the Corefile."""
    own = cluster.naming.dns_service
    labels = _labels(cluster, own)
    # A pod removes only the block that it knows, and only if its Deployment is deleted.
    replaced = pulumi.ResourceOptions(
        replace_on_changes=["spec.template.spec.containers[0].env[0]"], delete_before_replace=True
    )
    return create_deployment(
        own,
        _metadata(cluster),
        _template(cluster, block, labels, "keep", "Always"),
        pulumi.ResourceOptions.merge(opts, replaced),
        selector=labels,
        annotations=waivers(cluster.settings) | TOKEN_WAIVER | PROBE_WAIVER,
    )


def _create_check(cluster: AddOnCluster, block: pulumi.Output[str], task: str, opts: pulumi.ResourceOptions) -> Job:
    """Create the Job that ends the update with the reason if CoreDNS cannot use the block."""
    own = cluster.naming.dns_service
    spec = once(_template(cluster, block, _labels(cluster, f"{own}-check"), task, "Never"), _MINUTES)
    return awaited_job(own, _metadata(cluster), waivers(cluster.settings) | TOKEN_WAIVER, spec, _MINUTES, opts)


def _metadata(cluster: AddOnCluster) -> ObjectMetaArgsDict:
    return {"namespace": DNS_NAMESPACE, "name": _name(cluster), "labels": _labels(cluster, cluster.naming.dns_service)}


def _name(cluster: AddOnCluster) -> str:
    """Return the name of the objects in CoreDNS's namespace: unique, and short enough for a Job."""
    digest = hashlib.sha256(cluster.naming.namespace.encode()).hexdigest()[:8]
    return f"{cluster.naming.dns_service}-{digest}"


def _labels(cluster: AddOnCluster, pod: str) -> dict[str, str]:
    return cluster.naming.workload_labels(pod) | {_PART_OF: _name(cluster)}


def _template(
    cluster: AddOnCluster, block: pulumi.Output[str], labels: dict[str, str], task: str, restart_policy: str
) -> PodTemplateSpecArgsDict:
    """Return a pod that runs a task of corefile.sh, with access to the Corefile."""
    settings, name = cluster.settings, _name(cluster)
    environment = {
        # It is the first, for `replace_on_changes`. Another form would replace the editor, which removes the block.
        "BLOCK": block.apply(lambda text: json.dumps(text)[1:-1]),
        "DOMAIN": settings.domain,
        "OWN_KEY": _custom_key(cluster),
        "ACCOUNT_DIR": ACCOUNT_DIR,
        "CONFIG_MAP": f"/api/v1/namespaces/{DNS_NAMESPACE}/configmaps/coredns",
        "DEPLOYMENT": f"/apis/apps/v1/namespaces/{DNS_NAMESPACE}/deployments/{name}",
        "TIMEOUT": str(_LOAD_MINUTES * 60),
    }
    container = script_container(settings.image, shell(PROGRAM, task), environment, _RESOURCES)
    return {
        "metadata": with_extra({"labels": labels}, settings.extra_metadata.pods),
        "spec": {
            **pod_spec(settings, name, [container], []),
            "automount_service_account_token": True,
            "restart_policy": restart_policy,
        },
    }


def _create_policy(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> NetworkPolicy:
    """Let nobody call the pods. They may call every address: that of Kubernetes' API depends on the platform."""
    return NetworkPolicy(
        cluster.naming.dns_service,
        metadata=_metadata(cluster),
        spec={
            "pod_selector": {"match_labels": {_PART_OF: _name(cluster)}},
            "policy_types": ["Ingress", "Egress"],
            "egress": [{}],
        },
        opts=opts,
    )


def _create_account(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> list[pulumi.Resource]:
    """Create a ServiceAccount that may change CoreDNS's ConfigMap, and read its own Deployment.

    It is the same for both values of the setting: the editor needs it until it is deleted, after a change of the value.
    """
    # Few clusters need this module, and its import takes time.
    from pulumi_kubernetes.rbac.v1 import Role, RoleBinding

    own, name, metadata = cluster.naming.dns_service, _name(cluster), _metadata(cluster)
    account = ServiceAccount(
        own,
        metadata=with_extra(metadata, cluster.settings.extra_metadata.service_accounts),
        automount_service_account_token=False,
        opts=opts,
    )
    role = Role(
        own,
        metadata=metadata,
        rules=[
            {"api_groups": [""], "resources": ["configmaps"], "resource_names": ["coredns"], "verbs": ["get", "patch"]},
            {"api_groups": [""], "resources": ["configmaps"], "resource_names": ["coredns-custom"], "verbs": ["get"]},
            {"api_groups": ["apps"], "resources": ["deployments"], "resource_names": [name], "verbs": ["get"]},
        ],
        opts=opts,
    )
    binding = RoleBinding(
        own,
        metadata=metadata,
        role_ref={"api_group": "rbac.authorization.k8s.io", "kind": "Role", "name": role.metadata.name},
        subjects=[{"kind": "ServiceAccount", "name": name, "namespace": DNS_NAMESPACE}],
        opts=opts,
    )
    return [account, role, binding]
