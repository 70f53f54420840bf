"""What a Kubernetes cluster offers: its nodes, classes and APIs. Pure; update/observe.py asks for them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from consul_cluster.basics.identity import HOSTNAME_LABEL
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.settings import CoreSettings

_DEFAULT_CLASS = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
    "ingressclass.kubernetes.io/is-default-class",
)

# More names would hide the rest of a message.
_MOST_NAMES = 10


class Node(NamedTuple):
    """A node. `taints` are only those that keep pods away."""

    name: str
    labels: Mapping[str, str]
    taints: Sequence[Mapping[str, str]] = ()
    allocatable: Mapping[str, str] = {}

    @property
    def hostname(self) -> str:
        """Return the name by which a volume selects the node."""
        return self.labels.get(HOSTNAME_LABEL, self.name)

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the node has all these labels."""
        return labels.items() <= self.labels.items()

    def obstacle(self, settings: CoreSettings) -> str:
        """Return why no agent can run on the node, or an empty string."""
        return self.refusal(settings.node_selector, [each.model_dump() for each in settings.tolerations])

    def refusal(self, node_selector: Mapping[str, str], tolerations: Sequence[Mapping[str, Any]]) -> str:
        """Return why a pod with these fields cannot run on the node, or an empty string."""
        for key, value in node_selector.items():
            if not self.matches({key: value}):
                return f"{self.name} does not match {key} in nodeSelector"
        for taint in self.taints:
            if not any(_tolerates(toleration, taint) for toleration in tolerations):
                return f"{self.name} has the taint {taint['key']}"
        return ""


class Classes(NamedTuple):
    """The names of the StorageClasses or the IngressClasses, and that of the default class, if there is one."""

    names: Sequence[str] = ()
    default: str = ""


class Api(NamedTuple):
    """A kind that not every Kubernetes has, the setting that needs it, and what to do without it."""

    group_version: str
    kind: str
    setting: str
    remedy: str

    @property
    def resource_type(self) -> str:
        """Return the type of Pulumi's resources of this kind."""
        return f"kubernetes:{self.group_version}:{self.kind}"

    def absence(self, version: str = "") -> str:
        """Return the reason why the setting cannot be used on a Kubernetes of this version, with the remedy."""
        kubernetes = f"this Kubernetes ({version})" if version else "this Kubernetes"
        return f"{kubernetes} has no {self.kind} in {self.group_version}. {self.remedy}"


_CERTIFICATES = Api("cert-manager.io/v1", "Certificate", "ca_issuers", "Install cert-manager: docs/how-to/own-ca.md")

_INSTALL = "Install the Gateway API 1.4 or later: docs/how-to/own-cluster.md, Reach the web UI"
ROUTES = Api("gateway.networking.k8s.io/v1", "HTTPRoute", "ui_gateway", _INSTALL)
BACKEND_TLS = ROUTES._replace(kind="BackendTLSPolicy")
GKE_HEALTH_CHECKS = Api("networking.gke.io/v1", "HealthCheckPolicy", "ui_gateway", "")


@dataclass(frozen=True)
class Platform:
    """Kubernetes' answers, or why there is none. An answer is None if this update does not need it."""

    nodes: Sequence[Node] | KubectlError | None = None
    storage_classes: Classes | KubectlError | None = None
    ingress_classes: Classes | KubectlError | None = None
    missing_apis: Mapping[Api, str] | KubectlError | None = None
    """The needed APIs that are missing, each with the version of Kubernetes."""
    has_gke_health_checks: bool | KubectlError | None = None


def needed_apis(settings: CoreSettings) -> Iterator[Api]:
    """Yield the APIs that these settings need."""
    if any(str(generation) in settings.ca_issuers for generation in settings.ca_keys):
        yield _CERTIFICATES
    if settings.ui_gateway:
        yield from (ROUTES, BACKEND_TLS)


def nodes_in(items: Iterable[Mapping[str, Any]]) -> list[Node]:
    """Return the nodes in a list from Kubernetes' API, sorted by name."""
    nodes = (
        Node(
            item["metadata"]["name"],
            item["metadata"].get("labels", {}),
            [taint for taint in item["spec"].get("taints", ()) if taint["effect"] != "PreferNoSchedule"],
            item.get("status", {}).get("allocatable", {}),
        )
        for item in items
    )
    return sorted(nodes, key=lambda node: node.name)


def classes_in(items: Iterable[Mapping[str, Any]]) -> Classes:
    """Return the classes in a list from Kubernetes' API. Of several defaults, Kubernetes uses the newest."""
    found = sorted((item["metadata"] for item in items), key=lambda each: each["name"])
    defaults = [each for each in found if "true" in map(each.get("annotations", {}).get, _DEFAULT_CLASS)]
    newest = max(defaults, key=lambda each: each["creationTimestamp"])["name"] if defaults else ""
    return Classes([each["name"] for each in found], newest)


def listed(names: Iterable[str]) -> str:
    """Return names for a message."""
    names = [*names]
    more = f" and {len(names) - _MOST_NAMES} more" if len(names) > _MOST_NAMES else ""
    return ", ".join(names[:_MOST_NAMES]) + more or "none"


def _tolerates(toleration: Mapping[str, Any], taint: Mapping[str, str]) -> bool:
    same_value = toleration.get("operator") == "Exists" or (toleration.get("value") or "") == taint.get("value", "")
    return same_value and all(toleration.get(field) in (None, taint[field]) for field in ("key", "effect"))
