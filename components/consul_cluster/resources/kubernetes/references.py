"""The objects that settings name and that the stack does not create, for updates and for `consul-cluster status`."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from consul_cluster.basics.identity import PROJECT
from consul_cluster.basics.kubectl import Kubectl
from consul_cluster.settings import CoreSettings

Values = Mapping[str, Any]
"""The settings as JSON, by key. Secret settings are left out, because messages would show their values."""

SUBJECT = "the objects that settings name"
"""What is not checked if Kubernetes does not answer."""

# Other APIs have kinds with these names too.
_GROUPS = {"ClusterIssuer": ".cert-manager.io", "Gateway": ".gateway.networking.k8s.io"}


class Reference(NamedTuple):
    """An object that a setting names, and the `effect` of its absence.

    `setting` is the key with the path inside its value. `namespace` is empty for kinds that have none. If the cluster
    may work without the object, the effect is not `certain`, and `consul-cluster status` only warns.
    """

    setting: str
    kind: str
    namespace: str
    name: str
    effect: str
    certain: bool = True

    def absence(self) -> str:
        """Return the message for a missing object."""
        place = f"the namespace {self.namespace}" if self.namespace else "this Kubernetes"
        return (
            f"{PROJECT}:{self.setting}: {place} has no {self.kind} {self.name}, so {self.effect}. Create the "
            f"{self.kind}, or correct the setting"
        )


def public_values(settings: CoreSettings) -> Values:
    """Return the settings that are no secrets. Pure."""
    secrets = settings.secrets
    return {key: value for key, value in settings.model_dump(mode="json", by_alias=True).items() if key not in secrets}


def core_references(values: Values, namespace: str) -> Iterator[Reference]:
    """Yield the objects that the core's settings name. platform_checks.py judges nodes and classes. Pure."""
    yield from pull_secrets(values, namespace)
    for index, volume in enumerate(values.get("extraVolumes", ())):
        for key, kind in (("secret", "Secret"), ("configMap", "ConfigMap")):
            if name := volume.get(key):
                yield Reference(f"extraVolumes[{index}].{key}", kind, namespace, name, "no new agent can start")
    if name := values.get("priorityClass"):
        yield Reference("priorityClass", "PriorityClass", "", name, "Kubernetes refuses all new pods")
    for generation in map(int, values.get("caKeys", ())):
        if name := values.get("caIssuers", {}).get(str(generation)):
            effect = "cert-manager cannot issue or renew the agents' certificates"
            yield Reference(f'caIssuers["{generation}"]', "ClusterIssuer", "", name, effect)
    if values.get("ingressEnabled"):
        yield from _ui_references(values, namespace)


def _ui_references(values: Values, namespace: str) -> Iterator[Reference]:
    if name := values.get("ingressTlsSecret"):
        yield Reference("ingressTlsSecret", "Secret", namespace, name, "the Ingress has no certificate")
    if ui_gateway := values.get("uiGateway"):
        place, name, *_ = ui_gateway.split("/")
        yield Reference("uiGateway", "Gateway", place, name, "nothing routes to the web UI")
    if name := values.get("ingressNamespace"):
        effect = "the NetworkPolicies may keep the ingress controller from the web UI"
        yield Reference("ingressNamespace", "Namespace", "", name, effect, certain=False)


def pull_secrets(values: Values, namespace: str) -> Iterator[Reference]:
    """Yield the Secrets with which the pods in a namespace pull their images. Pure."""
    for index, name in enumerate(values.get("imagePullSecrets", ())):
        effect = "pods pull their images without these credentials"
        yield Reference(f"imagePullSecrets[{index}]", "Secret", namespace, name, effect, certain=False)


def by_place(references: Sequence[Reference]) -> list[tuple[Reference, ...]]:
    """Return the references in groups of one kind and namespace. A user may lack the right to read some. Pure."""
    groups: dict[tuple[str, str], list[Reference]] = {}
    for reference in references:
        groups.setdefault((reference.kind, reference.namespace), []).append(reference)
    return [*map(tuple, groups.values())]


def read_missing(group: Sequence[Reference], kubectl: Kubectl) -> list[Reference]:
    """Return the references of a group from `by_place` whose objects do not exist."""
    kind, namespace = group[0].kind, group[0].namespace
    names = sorted({reference.name for reference in group})
    get = ("--namespace", namespace, "get", kind + _GROUPS.get(kind, ""), "--ignore-not-found", "--output=name")
    found = {line.partition("/")[2] for line in kubectl.run(*get, *names).split()}
    return [reference for reference in group if reference.name not in found]
