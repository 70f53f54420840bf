"""Read what an update depends on, before the first resource is registered: the state, the provider, and Kubernetes."""

import os
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, TypeVar

import pulumi

from consul_cluster.basics.identity import INSTANCE_LABEL, selector
from consul_cluster.basics.kubectl import Kubectl, KubectlError, Object, answer
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.output_values import result_of
from consul_cluster.engine.provider_config import kubectl_of, provider_renders
from consul_cluster.engine.stack import State, is_connected, read_state, require_engine
from consul_cluster.resources.contribution import Contribution, Inquiry, Question
from consul_cluster.resources.kubernetes.platform import (
    GKE_HEALTH_CHECKS,
    Api,
    Classes,
    Node,
    Platform,
    classes_in,
    needed_apis,
    nodes_in,
)
from consul_cluster.resources.kubernetes.references import (
    SUBJECT,
    Reference,
    by_place,
    core_references,
    public_values,
    read_missing,
)
from consul_cluster.resources.lock import LOCK_TYPE, lock_obstacle
from consul_cluster.settings import CoreSettings
from consul_cluster.state.migrations import read_record
from consul_cluster.state.update import ADOPTS, Update
from consul_cluster.update.choices import local_images
from consul_cluster.update.interrupted import interrupted_workloads
from consul_cluster.update.live.findings import by_name
from consul_cluster.update.live.obstacles import read_members, read_volumes
from consul_cluster.update.ownership import locate, own_state
from consul_cluster.update.plan import Facts
from consul_cluster.update.project import project_notes, project_warnings
from consul_cluster.update.this_update import update_of
from consul_cluster.update.unknown_settings import with_last_values

_MOST_PROCESSES = 8

S = TypeVar("S", bound=CoreSettings)


def observe(
    name: str, settings: S, opts: pulumi.ResourceOptions, contribute: Callable[[Naming, S, Update], Contribution]
) -> Facts:
    """Return the facts about the cluster of a component with these options. `contribute` is that of the add-ons."""
    require_engine()
    naming = Naming(name, settings.namespace)
    state, opts = own_state(naming, read_state(), opts)
    return _observe(name, with_last_values(settings, read_record(naming, state)), state, opts, contribute, {})


def _observe(
    name: str,
    settings: S,
    state: State,
    opts: pulumi.ResourceOptions,
    contribute: Callable[[Naming, S, Update], Contribution],
    known: Mapping[Question, Any],
) -> Facts:
    naming, connected = Naming(name, settings.namespace), is_connected()
    update = update_of(name, settings, state, adopts=ADOPTS in os.environ, connected=connected)
    added = with_references(contribute(naming, settings, update), settings)
    apis = tuple(api for api in (*added.apis, *needed_apis(settings)) if api.resource_type not in update.types)
    needs_class = update.new_volumes and not settings.storage_nodes
    platform = (
        Question("nodes", _nodes),
        Question("StorageClasses", _storage_classes, (settings.storage_class,)) if needs_class else None,
        Question("IngressClasses", _ingress_classes) if settings.has_ingress else None,
        Question("APIs", _missing_apis, (apis,)) if apis else None,
        Question("GKE's health checks", _serves, (GKE_HEALTH_CHECKS,)) if settings.ui_gateway else None,
    )
    of_add_ons = (question for inquiry in added.inquiries for question in inquiry.questions)
    own = Question("the cluster's volumes and addresses", _objects, (naming,)) if update.healthy else None
    needs_lock = settings.lock_enabled and LOCK_TYPE not in update.types
    lock = Question("permission for the lock", lock_obstacle, (naming,)) if needs_lock else None
    answers = _ask(dict.fromkeys(filter(None, (*platform, own, lock, *of_add_ons))), opts, known)
    offered = Platform(*(question and answers[question] for question in platform))
    if images := local_images(settings, update, offered):
        # Some questions depend on the images.
        facts = _observe(name, settings.model_copy(update=images), state, opts, contribute, answers)
        return replace(facts, local_images=images)
    objects = None if own is None or isinstance(answers[own], KubectlError) else answers[own]
    # Another namespace has its own refusal.
    has_keys = update.filled_secrets or (update.healthy and update.last.namespace == naming.namespace)
    interrupted = interrupted_workloads(state, objects or ())
    return Facts(
        naming,
        {**state, **interrupted},
        update,
        added,
        datetime.now(UTC),
        opts,
        connected,
        renders=result_of(provider_renders(opts)),
        project_warnings=[*project_warnings(settings, opts)],
        project_notes=[*project_notes(opts)] if update.creates else (),
        platform=offered,
        objects=objects or (),
        found=locate(naming, state, update, objects, opts) if has_keys and not update.adopts else None,
        lock_obstacle=answers[lock] if lock else "",
        previews=pulumi.runtime.is_dry_run(),
        interrupted=interrupted,
        answers=answers,
    )


def with_references(added: Contribution, settings: CoreSettings) -> Contribution:
    """Return the add-ons' contribution with an inquiry about the objects that settings name.

    Missing ones are not refused: another resource of the program may create them, and a new namespace has none yet.
    """

    def absences(answers: Sequence[Sequence[Reference] | KubectlError]) -> list[str]:
        return [each.absence() for missing in answers if not isinstance(missing, KubectlError) for each in missing]

    references = [*core_references(public_values(settings), settings.namespace), *added.references]
    questions = [Question(SUBJECT, read_missing, (group,)) for group in by_place(references)]
    return replace(added, inquiries=[*added.inquiries, Inquiry(questions, absences)])


def _ask(
    questions: Collection[Question], opts: pulumi.ResourceOptions, known: Mapping[Question, Any]
) -> dict[Question, Any]:
    """Ask the provider's cluster all questions at the same time, except those whose answers are `known`."""
    try:
        kubectl = result_of(kubectl_of(opts))
    except KubectlError as error:
        return dict.fromkeys(questions, error)
    start = time.monotonic()

    def ask(question: Question) -> Any:
        if question in known:
            return known[question]
        return answer(question.ask, *question.arguments, replace(kubectl, start=start, seconds=question.seconds))

    with ThreadPoolExecutor(_MOST_PROCESSES) as pool:
        return dict(zip(questions, pool.map(ask, questions), strict=True))


def _objects(naming: Naming, kubectl: Kubectl) -> Sequence[Object]:
    kinds = "statefulsets,daemonsets,deployments,jobs,services,configmaps,persistentvolumeclaims"
    objects = kubectl.objects(naming.namespace, kinds, selector({INSTANCE_LABEL: naming.name}))
    if servers := by_name(objects, "StatefulSet").get(naming.name):
        objects += read_members(kubectl, servers)
    # A user of one namespace may not read volumes. If the servers restart, their hook says so.
    volumes = answer(read_volumes, kubectl, objects)
    return objects if isinstance(volumes, KubectlError) else [*objects, *volumes]


def _nodes(kubectl: Kubectl) -> Sequence[Node]:
    return nodes_in(kubectl.objects("", "nodes"))


def _storage_classes(wanted: str, kubectl: Kubectl) -> Classes:
    classes = classes_in(kubectl.objects("", "storageclasses.storage.k8s.io"))
    if not wanted or wanted in classes.names:
        return classes
    # Volumes that somebody has created by hand can have a class that is no object.
    by_hand = any(each["spec"].get("storageClassName") == wanted for each in kubectl.objects("", "persistentvolumes"))
    return classes._replace(names=[*classes.names, wanted]) if by_hand else classes


def _ingress_classes(kubectl: Kubectl) -> Classes:
    return classes_in(kubectl.objects("", "ingressclasses.networking.k8s.io"))


def _missing_apis(apis: Sequence[Api], kubectl: Kubectl) -> dict[Api, str]:
    missing = [api for api in apis if not _serves(api, kubectl)]
    return dict.fromkeys(missing, kubectl.json("version")["serverVersion"]["gitVersion"] if missing else "")


def _serves(api: Api, kubectl: Kubectl) -> bool:
    """Return whether Kubernetes has a kind. It also forbids only the lists of kinds that kubectl has found."""
    group, _, version = api.group_version.partition("/")
    try:
        kubectl.objects("", f"{api.kind}.{version}.{group}", "--field-selector=metadata.name=none")
    except KubectlError as error:
        if "(Forbidden)" in error.errors:
            return True
        if "doesn't have a resource type" in error.errors or "(NotFound)" in error.errors:
            return False
        raise
    return True
