"""Ask Kubernetes which services the annotated pods and workloads have."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from consul_cluster.addons.syncs.program.annotations import MESH, PORT, asks_for_mesh, listed_ports
from consul_cluster.all_settings import Settings
from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.resources.contribution import Inquiry, Question
from consul_cluster.settings import Problem

_ANNOTATIONS = {PORT, MESH}
_WORKLOADS = "deployments,statefulsets,daemonsets,cronjobs,jobs,pods"

AnnotatedServices = Collection[str] | KubectlError
"""The services, or why Kubernetes did not answer."""


class Workload(NamedTuple):
    """The annotated pods of a workload."""

    namespace: str
    service: str
    meshed: bool
    has_several_ports: bool


_Answer = set[Workload] | KubectlError


def annotation_inquiry(
    settings: Settings, wanted: set[str], judge: Callable[[AnnotatedServices], Iterable[str]]
) -> Inquiry:
    """Return the search for the services `wanted`, with the function that turns its result into warnings."""

    def judge_all(answers: Sequence[_Answer]) -> Iterable[str]:
        found = {workload.service for workload in _known(answers)}
        errors = [answer for answer in answers if isinstance(answer, KubectlError)]
        # A namespace without an answer may have a wanted service.
        return judge(errors[0] if errors and not wanted <= found else found)

    # Pods in other namespaces can log in only for a name that a setting lists.
    return Inquiry(_questions(settings.login_namespaces if wanted else ()), judge_all)


def workload_inquiry(namespaces: Iterable[str], judge: Callable[[Collection[Workload]], Iterable[Problem]]) -> Inquiry:
    """Return the search for all workloads, with the function that judges those which Kubernetes has named."""

    def judge_all(answers: Sequence[_Answer]) -> Iterable[Problem]:
        return judge(_known(answers))

    return Inquiry(_questions(namespaces), judge_all)


def annotated_workloads(namespace: str, objects: Iterable[Mapping[str, Any]]) -> Iterator[Workload]:
    """Yield the pods and workloads that have an annotation."""
    jobs = (each["spec"].get("jobTemplate", each) for each in objects)
    for pod in (each["spec"].get("template", each) for each in jobs):
        annotations = pod.get("metadata", {}).get("annotations", {})
        if _ANNOTATIONS & {*annotations}:
            meshed, ports = asks_for_mesh(annotations), listed_ports(annotations.get(PORT, ""))
            yield Workload(namespace, pod["spec"].get("serviceAccountName", "default"), meshed, len(ports) > 1)


def _questions(namespaces: Iterable[str]) -> list[Question]:
    return [Question("annotated pods", _search, (namespace,)) for namespace in namespaces]


def _search(namespace: str, kubectl: Kubectl) -> set[Workload]:
    return {*annotated_workloads(namespace, kubectl.objects(namespace, _WORKLOADS))}


def _known(answers: Sequence[_Answer]) -> set[Workload]:
    return {workload for answer in answers if not isinstance(answer, KubectlError) for workload in answer}
