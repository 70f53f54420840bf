"""Make Kubernetes' DNS forward Consul's names to the agents: docs/dns.md."""

import json
from pathlib import Path

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import ConfigMapPatch, ContainerArgsDict, ServiceAccount
from pulumi_kubernetes.meta.v1 import ObjectMetaArgsDict

from consul_cluster.cluster import Cluster
from consul_cluster.identity import DNS_NAMESPACE
from consul_cluster.kubernetes.lint_waivers import waivers
from consul_cluster.kubernetes.metadata import with_extra
from consul_cluster.kubernetes.pod import CONTAINER_SECURITY, pod_spec, requirements, variables
from consul_cluster.kubernetes.scripts import read_script
from consul_cluster.network.services import Services, dns_host
from consul_cluster.settings import ResourceAmounts, Resources

SCRIPT = Path(__file__).parent / "scripts" / "forward_names.sh"

# A kubelet updates the files of a ConfigMap within 90 s, and CoreDNS looks at them every 15 to 45 s.
_LOAD_SECONDS = 180

# The only folder in which a container without volumes may write.
_READY_FILE = "/dev/shm/ready"  # noqa: S108 - the pod's own

_RESOURCES = Resources(
    requests=ResourceAmounts(cpu="10m", memory="16Mi", ephemeral_storage="16Mi"),
    limits=ResourceAmounts(cpu="500m", memory="64Mi", ephemeral_storage="64Mi"),
)


def coredns_block(cluster: Cluster, services: Services) -> pulumi.Output[str]:
    """Return the server block for a Corefile. Without the plugin `cache`, answers are as fresh as Consul's own."""
    domain = cluster.settings.domain
    return services.dns.spec.apply(lambda spec: f"{domain}:53 {{\n    forward . {dns_host(spec)}\n}}\n")


def create_cluster_dns(cluster: Cluster, services: Services, opts: pulumi.ResourceOptions) -> None:
    """Add the server block to CoreDNS's configuration, if the settings allow it. A destroy removes it."""
    settings, block = cluster.settings, coredns_block(cluster, services)
    if settings.cluster_dns == "coredns":
        _create_editor(cluster, block, opts)
    elif settings.cluster_dns == "coredns-custom":
        # The key has the domain, so Kubernetes refuses a second cluster with the same domain as a conflict.
        ConfigMapPatch(
            cluster.naming.dns_service,
            metadata={"namespace": DNS_NAMESPACE, "name": "coredns-custom"},
            data={f"{settings.domain}.server": block},
            opts=opts,
        )


def _create_editor(cluster: Cluster, block: pulumi.Output[str], opts: pulumi.ResourceOptions) -> None:
    """Create the pod that edits the Corefile. It is in CoreDNS's namespace, because it can redirect every name."""
    naming, settings = cluster.naming, cluster.settings
    name = f"{naming.dns_service}-{naming.namespace}"
    labels = naming.job_labels(naming.dns_service) | {"app.kubernetes.io/part-of": naming.namespace}
    metadata: ObjectMetaArgsDict = {"namespace": DNS_NAMESPACE, "name": name, "labels": labels}
    environment = {
        "BLOCK": block.apply(lambda text: json.dumps(text)[1:-1]),
        "DOMAIN": settings.domain,
        "ACCOUNT_DIR": "/var/run/secrets/kubernetes.io/serviceaccount",
        "CONFIG_MAP": f"/api/v1/namespaces/{DNS_NAMESPACE}/configmaps/coredns",
        "DEPLOYMENT": f"/apis/apps/v1/namespaces/{DNS_NAMESPACE}/deployments/{name}",
        "READY_FILE": _READY_FILE,
        "TIMEOUT": str(_LOAD_SECONDS),
    }
    container: ContainerArgsDict = {
        "name": "script",
        "image": settings.image,
        "command": ["sh", "-c", read_script(SCRIPT)],
        "env": variables(environment),
        "startup_probe": {
            "exec_": {"command": ["test", "-e", _READY_FILE]},
            "period_seconds": 2,
            "timeout_seconds": 5,
            "failure_threshold": _LOAD_SECONDS,
        },
        # `pulumi up` shows the last lines of the log if the script fails.
        "termination_message_policy": "FallbackToLogsOnError",
        "resources": requirements(_RESOURCES),
        "security_context": CONTAINER_SECURITY,
    }
    options = pulumi.ResourceOptions(
        # The pod needs its permissions until it has ended.
        depends_on=_create_account(cluster, metadata, name, opts),
        # A pod removes only the block that it knows, and only if its Deployment is deleted.
        replace_on_changes=["spec.template.spec.containers[0].env[0]"],
        delete_before_replace=True,
    )
    Deployment(
        naming.dns_service,
        metadata={**metadata, "annotations": waivers(settings)},
        spec={
            "selector": {"match_labels": labels},
            "progress_deadline_seconds": _LOAD_SECONDS + 60,
            "template": {
                "metadata": with_extra({"labels": labels}, settings.extra_metadata.pods),
                "spec": {**pod_spec(settings, name, [container], []), "automount_service_account_token": True},
            },
        },
        opts=pulumi.ResourceOptions.merge(opts, options),
    )


def _create_account(
    cluster: Cluster, metadata: ObjectMetaArgsDict, name: str, opts: pulumi.ResourceOptions
) -> list[pulumi.Resource]:
    """Create a ServiceAccount that may change CoreDNS's ConfigMap, and read the Deployment `name`."""
    # Few clusters need this module, and its import takes time.
    from pulumi_kubernetes.rbac.v1 import Role, RoleBinding

    own = cluster.naming.dns_service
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
