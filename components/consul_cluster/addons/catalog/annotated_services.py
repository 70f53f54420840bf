"""Ask Kubernetes which services the annotated pods and workloads have."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from consul_cluster.addons.catalog.annotation_rules import MESH, PORT
from consul_cluster.all_settings import Settings
from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.contribution import Inquiry, Question

_ANNOTATIONS = {PORT, MESH}
_WORKLOADS = "deployments,statefulsets,daemonsets,cronjobs,jobs,pods"

AnnotatedServices = Collection[str] | KubectlError
"""The services, or why Kubernetes did not answer."""


def annotation_inquiry(
    settings: Settings, wanted: set[str], judge: Callable[[AnnotatedServices], Iterable[str]]
) -> Inquiry:
    """Return the search for the services `wanted`, with the function that turns its result into warnings."""
    # Pods in other namespaces can log in only for a name that a setting lists.
    namespaces = settings.login_namespaces if wanted else ()
    questions = [Question("annotated pods", _search, (namespace,)) for namespace in namespaces]

    def judge_all(answers: Sequence[set[str] | KubectlError]) -> Iterable[str]:
        return judge(_merged(answers, wanted))

    return Inquiry(questions, judge_all)


def annotated_services(objects: Iterable[Mapping[str, Any]]) -> set[str]:
    """Return the services of the pods and workloads that have an annotation."""
    jobs = (each["spec"].get("jobTemplate", each) for each in objects)
    pods = (each["spec"].get("template", each) for each in jobs)
    return {
        pod["spec"].get("serviceAccountName", "default")
        for pod in pods
        if _ANNOTATIONS & {*pod.get("metadata", {}).get("annotations", ())}
    }


def _search(namespace: str, kubectl: Kubectl) -> set[str]:
    return annotated_services(kubectl.objects(namespace, _WORKLOADS))


def _merged(answers: Sequence[set[str] | KubectlError], wanted: set[str]) -> AnnotatedServices:
    """Return the services of all namespaces; or an error, if a namespace without an answer may have a `wanted` one."""
    found = {service for answer in answers if not isinstance(answer, KubectlError) for service in answer}
    errors = [answer for answer in answers if isinstance(answer, KubectlError)]
    return errors[0] if errors and not wanted <= found else found
