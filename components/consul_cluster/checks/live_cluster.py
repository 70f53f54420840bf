"""Ask Kubernetes once, before the first resource is registered, for what choices, refusals and warnings depend on.

All questions run at the same time: docs/adr/0047-ask-the-cluster-of-the-provider.md.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from typing import TypeVar

import pulumi

from consul_cluster.changes.provider_kubectl import Kubectl, KubectlError, kubectl_of
from consul_cluster.changes.update import Update
from consul_cluster.contribution import WARNING_SECONDS, Contribution
from consul_cluster.engine.output_values import result_of
from consul_cluster.kubernetes.platform import Api, Classes, Node, Platform, classes_in, needed_apis, nodes_in
from consul_cluster.settings import CoreSettings, Problem

# How long to wait for an answer if the update needs new volumes or APIs.
_PLATFORM_SECONDS = 15

_MOST_PROCESSES = 8

T = TypeVar("T")


@dataclass(frozen=True)
class LiveCluster:
    """Kubernetes' answers, or why there is none. An answer is empty if this update does not need it."""

    platform: Platform = field(default_factory=Platform)
    problems: Sequence[Problem] = ()
    warnings: Sequence[str] = ()
    """What the add-ons conclude from the answers to their questions."""


def read_live_cluster(
    settings: CoreSettings, update: Update, added: Contribution, opts: pulumi.ResourceOptions
) -> LiveCluster:
    """Ask the cluster of the component's provider."""
    apis = [api for api in (*added.apis, *needed_apis(settings)) if api.resource_type not in update.types]
    seconds = _PLATFORM_SECONDS if update.new_volumes or update.adopts or apis else WARNING_SECONDS
    needs_class = update.new_volumes and not settings.storage_nodes
    listed = [question for inquiry in added.inquiries for question in inquiry.questions]
    questions = [question for index, question in enumerate(listed) if question not in listed[:index]]
    kubectl = _kubectl(opts, max([seconds, *(each.seconds for each in questions)]))

    def ask(seconds: float, question: Callable[[Kubectl], T]) -> Future[T | KubectlError]:
        return pool.submit(_asked, kubectl, seconds, question)

    with ThreadPoolExecutor(_MOST_PROCESSES) as pool:
        nodes = ask(seconds, _nodes)
        storage = ask(seconds, partial(_storage_classes, settings.storage_class)) if needs_class else None
        ingress = ask(seconds, _ingress_classes) if settings.ingress_enabled else None
        lacking = ask(seconds, partial(_missing_apis, apis)) if apis else None
        answers = [ask(each.seconds or seconds, partial(each.ask, *each.arguments)) for each in questions]
    findings = [
        finding
        for inquiry in added.inquiries
        for finding in inquiry.judge([answers[questions.index(each)].result() for each in inquiry.questions])
    ]
    return LiveCluster(
        Platform(
            nodes.result(), storage and storage.result(), ingress and ingress.result(), lacking and lacking.result()
        ),
        [each for each in findings if isinstance(each, Problem)],
        [each for each in findings if isinstance(each, str)],
    )


def _kubectl(opts: pulumi.ResourceOptions, seconds: float) -> Kubectl | KubectlError:
    try:
        return result_of(kubectl_of(opts, seconds))
    except KubectlError as error:
        return error


def _asked(kubectl: Kubectl | KubectlError, seconds: float, question: Callable[[Kubectl], T]) -> T | KubectlError:
    try:
        return kubectl if isinstance(kubectl, KubectlError) else question(kubectl.within(seconds))
    except KubectlError as error:
        return error


def _nodes(kubectl: Kubectl) -> Sequence[Node]:
    # With this version, the API server answers from its cache.
    return nodes_in(kubectl.read("/api/v1/nodes?resourceVersion=0")["items"])


def _storage_classes(wanted: str, kubectl: Kubectl) -> Classes:
    classes = classes_in(kubectl.read("/apis/storage.k8s.io/v1/storageclasses")["items"])
    if not wanted or wanted in classes.names:
        return classes
    # Volumes that somebody has created by hand can have a class that is no object.
    volumes = kubectl.read("/api/v1/persistentvolumes?resourceVersion=0")["items"]
    by_hand = any(volume["spec"].get("storageClassName") == wanted for volume in volumes)
    return classes._replace(names=[*classes.names, wanted]) if by_hand else classes


def _ingress_classes(kubectl: Kubectl) -> Classes:
    return classes_in(kubectl.read("/apis/networking.k8s.io/v1/ingressclasses")["items"])


def _missing_apis(apis: Sequence[Api], kubectl: Kubectl) -> dict[Api, str]:
    served = {version["groupVersion"] for group in kubectl.read("/apis")["groups"] for version in group["versions"]}
    kinds = {
        (group_version, resource["kind"])
        for group_version in served & {api.group_version for api in apis}
        for resource in kubectl.read(f"/apis/{group_version}")["resources"]
    }
    missing = [api for api in apis if (api.group_version, api.kind) not in kinds]
    return dict.fromkeys(missing, str(kubectl.read("/version")["gitVersion"]) if missing else "")
