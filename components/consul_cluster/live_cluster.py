"""Ask Kubernetes once, before the first resource is registered, for what refusals and warnings depend on."""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import cache
from typing import TypeVar

import pulumi

from consul_cluster.changes.provider_kubectl import Kubectl, KubectlError, check_uid, kubectl_of
from consul_cluster.changes.update import Update
from consul_cluster.consul.name_owners import external_names, name_owners
from consul_cluster.engine.output_values import result_of
from consul_cluster.mesh.intention_warnings import annotated_services, unknown_mentions
from consul_cluster.mesh.running_envoys import needs_newer_envoy, pods_with_old_envoy
from consul_cluster.naming import Naming
from consul_cluster.settings import Settings

_WORKLOADS = "deployments,statefulsets,daemonsets,cronjobs,jobs,pods"

# How long to wait for an answer that can only cause a warning, and for one that can refuse the update.
_WARNING_SECONDS = 5
_REFUSAL_SECONDS = 60

T = TypeVar("T")


@dataclass(frozen=True)
class LiveCluster:
    """Kubernetes' answers, or why there is none. An answer is empty if this update does not need it."""

    annotated_services: Collection[str] | KubectlError = ()
    """Services of annotated pods and workloads. Only a preview asks for them."""
    missing_secrets: Sequence[str] | KubectlError = ()
    """The Secrets that gateways need, and that do not exist."""
    old_envoys: Sequence[str] | KubectlError = ()
    """The pods whose Envoy is too old for the Consul to which this update upgrades."""


def read_live_cluster(naming: Naming, settings: Settings, update: Update, opts: pulumi.ResourceOptions) -> LiveCluster:
    """Ask the cluster of the component's provider. Most updates have no question, and run no kubectl."""
    kubectl = cache(lambda: result_of(kubectl_of(opts)))
    # Pods in other namespaces can log in only for a name that a setting lists.
    namespaces = settings.login_namespaces if pulumi.runtime.is_dry_run() else ()
    services = {
        *unknown_mentions(settings, ()),
        *external_names(name_owners(settings.service_logins, settings.external_services)),
    }
    secrets = {secret for gateway in settings.gateways for secret in settings.secrets_of(gateway).values()}
    upgrades = needs_newer_envoy(settings, update)
    return LiveCluster(
        _answer(lambda: _annotated_services(kubectl(), namespaces, services)) if namespaces and services else (),
        _answer(lambda: _missing_secrets(kubectl(), naming.namespace, secrets)) if secrets else (),
        _answer(lambda: _old_envoys(kubectl(), naming, settings, update)) if upgrades else (),
    )


def _answer(question: Callable[[], T]) -> T | KubectlError:
    try:
        return question()
    except KubectlError as error:
        return error


def _annotated_services(kubectl: Kubectl, namespaces: Collection[str], wanted: set[str]) -> frozenset[str]:
    """Search the namespaces until all `wanted` services are found."""
    deadline = time.monotonic() + _WARNING_SECONDS
    found = frozenset[str]()
    for namespace in namespaces:
        listed = kubectl.get(namespace, _WORKLOADS, seconds=max(0, deadline - time.monotonic()))
        found |= annotated_services(listed["items"])
        if wanted <= found:
            break
    return found


def _missing_secrets(kubectl: Kubectl, namespace: str, wanted: set[str]) -> tuple[str, ...]:
    get = ("--namespace", namespace, "get", "secrets", *wanted, "--ignore-not-found", "--output=name")
    found = kubectl.run(*get, seconds=_WARNING_SECONDS).split()
    return tuple(name for name in sorted(wanted) if f"secret/{name}" not in found)


def _old_envoys(kubectl: Kubectl, naming: Naming, settings: Settings, update: Update) -> tuple[str, ...]:
    check_uid(kubectl.get(naming.namespace, "statefulset", naming.name, seconds=_REFUSAL_SECONDS), update.servers_uid)
    lists = (kubectl.get(namespace, "pods", seconds=_REFUSAL_SECONDS) for namespace in settings.envoy_namespaces)
    return tuple(pods_with_old_envoy((pod for listed in lists for pod in listed["items"]), settings.image))
