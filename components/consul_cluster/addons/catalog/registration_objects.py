"""The objects with which other projects register: a ConfigMap for sidecars, and admission policies."""

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Any, NamedTuple

import pulumi
from pulumi_kubernetes.core.v1 import ConfigMap

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.admission import registering_spec, service_spec, validating_spec, workload_patch
from consul_cluster.addons.catalog.annotation_rules import errors, warnings
from consul_cluster.addons.catalog.mesh_rules import mesh_errors, mesh_warnings
from consul_cluster.addons.catalog.names import REGISTRATION
from consul_cluster.addons.catalog.option_rules import option_errors, option_warnings
from consul_cluster.addons.catalog.service_rules import service_errors, service_warnings
from consul_cluster.addons.catalog.sidecar import Sidecar, registration_sidecar
from consul_cluster.addons.syncs.program.name_owners import name_owners
from consul_cluster.all_settings import Settings
from consul_cluster.engine.hooks import hooked, resource_hook
from consul_cluster.engine.stack import is_connected
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE
from consul_cluster.resources.kubernetes.platform import Api
from consul_cluster.resources.network.services import Services
from consul_cluster.resources.trust.authority import Authority
from consul_cluster.settings import SettingsError

_ADMISSION_API = "admissionregistration.k8s.io/v1"

MUTATING_POLICIES = Api(
    _ADMISSION_API,
    "MutatingAdmissionPolicy",
    "register_pods",
    "Use Kubernetes 1.36 or later, or remove the setting. From Kubernetes 1.30 on, you can instead list the pods' "
    "ServiceAccounts in serviceLogins, and add the sidecar to the pods with consul_cluster.registration_sidecar: "
    "docs/how-to/addons/applications.md, Without admission policies",
)

VALIDATING_POLICIES = Api(
    _ADMISSION_API,
    "ValidatingAdmissionPolicy",
    "validate_services",
    "Use Kubernetes 1.30 or later, or set it to false: docs/how-to/addons/services.md",
)

# An API server reads changed policies once a second, and no status says when: Kubernetes'
# apiserver/pkg/admission/plugin/policy/generic/policy_source.go.
_IN_EFFECT_SECONDS = 3


class MeshPods(NamedTuple):
    """What a pod in the mesh gets: sidecars, the spec of the policy that adds them, and more keys of the ConfigMap."""

    sidecar: Sidecar
    policy: dict[str, Any]
    config: Mapping[str, pulumi.Input[str]]


def create_registration(
    cluster: AddOnCluster,
    authority: Authority,
    services: Services,
    mesh: MeshPods | None,
    opts: pulumi.ResourceOptions,
    after_health: pulumi.ResourceOptions,
) -> None:
    """Create what sidecars read, if pods may log in or register. With `register_pods`, also create the policies.

    `mesh` is what pods in the mesh get; None without a mesh. A preview raises RunError if Kubernetes has no policies.
    """
    naming, settings = cluster.naming, cluster.settings
    if not settings.has_sidecars:
        return
    sidecar = registration_sidecar(
        namespace=naming.namespace,
        image=settings.image,
        name=naming.name,
        openshift=settings.openshift,
        registration_resources=settings.registration_resources,
    )
    in_mesh = settings.mesh_namespaces
    others = {"mesh-patch": workload_patch(mesh.sidecar), **mesh.config} if mesh else {}
    _create_config(cluster, authority, services, {"patch": workload_patch(sidecar), **others}, opts)
    role = _create_role(cluster, opts)
    if not settings.register_pods:
        return
    namespaces, domain = settings.client_namespaces, settings.cluster_domain
    owners = name_owners(settings.service_logins, settings.external_services)
    rules = [*errors(naming, owners), *mesh_errors(naming, in_mesh), *option_errors(settings.envoy_resources)]
    refusals = validating_spec(namespaces, rules, domain)
    denying = create_policy(cluster, "errors", refusals, "Deny", opts)
    hints = [*warnings(), *mesh_warnings(), *option_warnings(openshift=settings.openshift)]
    doubts = validating_spec(namespaces, hints, domain)
    create_policy(cluster, "warnings", doubts, "Warn", opts)
    # An image that cannot run would keep the pods of others from starting.
    last = _until_in_effect(naming.of(REGISTRATION), after_health)
    mutating = create_policy(cluster, "sidecar", registering_spec(namespaces, in_mesh, sidecar), None, last)
    if mesh:
        create_policy(cluster, "mesh", mesh.policy, None, last)
    if pulumi.runtime.is_dry_run():
        known = pulumi.Output.all(mutating, denying, role)
        known.apply(lambda metadata: _check_api(settings, MUTATING_POLICIES, *metadata))


def create_service_policies(cluster: AddOnCluster, services: Services, opts: pulumi.ResourceOptions) -> None:
    """Create the policies that check the annotations of Services. A preview raises RunError if Kubernetes has none."""
    settings = cluster.settings
    if not settings.register_services or not settings.validate_services:
        return
    spec = partial(service_spec, settings.client_namespaces, suffix=settings.service_namespace_suffix)
    owners = name_owners(settings.service_logins, settings.external_services)
    denying = create_policy(cluster, "service-errors", spec(service_errors(cluster.naming, owners)), "Deny", opts)
    create_policy(cluster, "service-warnings", spec(service_warnings()), "Warn", opts)
    if pulumi.runtime.is_dry_run():
        known = pulumi.Output.all(denying, services.ui.metadata)
        known.apply(lambda metadata: _check_api(settings, VALIDATING_POLICIES, *metadata))


def _until_in_effect(name: str, opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return options with which the update waits for a changed policy, so that the next pod gets the sidecar."""

    async def wait(_args: pulumi.ResourceHookArgs) -> None:
        await asyncio.sleep(_IN_EFFECT_SECONDS)

    hook = resource_hook(name, wait)
    return hooked(opts, pulumi.ResourceHookBinding(after_create=[hook], after_update=[hook]))


def _check_api(settings: Settings, api: Api, policy: Any, *others: Any) -> None:
    """Raise RunError if Kubernetes has answered a preview with the metadata of other objects, but not of the policy.

    If Kubernetes does not know a kind, the provider returns the inputs, which have no UID. This check needs no kubectl.
    Without a cluster, the provider returns the inputs of every changed object, so the check is skipped.
    """
    if is_connected() and policy and not policy.get("uid") and any(other and other.get("uid") for other in others):
        raise SettingsError([settings.problem(api.setting, True, api.absence())])


def _create_config(
    cluster: AddOnCluster,
    authority: Authority,
    services: Services,
    others: Mapping[str, pulumi.Input[str]],
    opts: pulumi.ResourceOptions,
) -> None:
    """Create the ConfigMap with what may change while a sidecar runs, and with the sidecars as patches of workloads."""
    addresses = [service.spec.cluster_ip for service in services.by_client.values() or [services.client_api]]
    data = {
        CA_CERTIFICATE: authority.chains,
        "clients": pulumi.Output.all(*addresses).apply(lambda known: "".join(f"{address}\n" for address in known)),
        **others,
    }
    name = cluster.naming.of(REGISTRATION)
    ConfigMap(name, metadata=cluster.metadata(name), data=data, opts=opts)


def _create_role(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> pulumi.Output[Any]:
    """Let the ServiceAccounts of `client_namespaces` read the ConfigMap. Return the Role's metadata."""
    # Few clusters need this module, and its import takes time.
    from pulumi_kubernetes.rbac.v1 import Role, RoleBinding

    name, group = cluster.naming.of(REGISTRATION), "rbac.authorization.k8s.io"
    role = Role(
        name,
        metadata=cluster.metadata(name),
        rules=[{"api_groups": [""], "resources": ["configmaps"], "resource_names": [name], "verbs": ["get"]}],
        opts=opts,
    )
    RoleBinding(
        name,
        metadata=cluster.metadata(name),
        role_ref={"api_group": group, "kind": "Role", "name": role.metadata.name},
        subjects=[
            {"api_group": group, "kind": "Group", "name": f"system:serviceaccounts:{namespace}"}
            for namespace in cluster.settings.client_namespaces
        ],
        opts=opts,
    )
    return role.metadata


def create_policy(
    cluster: AddOnCluster, purpose: str, spec: dict[str, Any], action: str | None, opts: pulumi.ResourceOptions
) -> pulumi.Output[Any]:
    """Create a policy and its binding: a validating one with `action`, or else a mutating one. Return its metadata."""
    # pulumi-kubernetes has classes for mutating policies only from 4.31 on.
    from pulumi_kubernetes.apiextensions import CustomResource

    own = f"{cluster.naming.name}-{purpose}"
    # A policy belongs to no namespace.
    name = cluster.namespace.apply(lambda namespace: f"{own}.{namespace}")

    def create(kind: str, spec: dict[str, Any]) -> Any:
        metadata = {"name": name, "labels": cluster.naming.labels()}
        return CustomResource(own, _ADMISSION_API, kind, metadata=metadata, spec=spec, opts=opts)

    kind = "ValidatingAdmissionPolicy" if action else "MutatingAdmissionPolicy"
    create(f"{kind}Binding", {"policyName": name, **({"validationActions": [action]} if action else {})})
    return create(kind, spec).metadata
