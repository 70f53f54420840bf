"""The settings that expose the web UI: the Ingress or an HTTPRoute, and the type of its Service. Pure."""

from collections.abc import Iterator
from typing import Annotated, Literal

from pydantic import Field

from consul_cluster.settings.kubernetes_syntax import LABEL, OBJECT_NAME, SUBDOMAIN
from consul_cluster.settings.setting import IN_PLACE, Setting
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.value_types import Annotations, Host, OptionalLabel, OptionalName, matching, only

# The annotation that ingressClass has replaced: https://kubernetes.io/docs/concepts/services-networking/ingress/#deprecated-annotation
_CLASS = "kubernetes.io/ingress.class"

# The IngressClass of the local Kubernetes (tools/devcluster/addons.py), which Pulumi.dev.yaml names.
_LOCAL_CLASS = "devcluster"

_OF_INGRESS_ONLY = ("ingress_class", "ingress_annotations", "ingress_tls_secret", "ingress_await")

# The last label of a host name is not a number (RFC 1123, section 2.1), so this refuses IP addresses.
OptionalHost = Annotated[
    Host, matching(f"({SUBDOMAIN})?", "a DNS name", 253), only(lambda text: not text.rpartition(".")[2].isdigit())
]
OptionalParent = Annotated[
    str, matching(f"({LABEL}/{OBJECT_NAME}(/{OBJECT_NAME})?)?", "NAMESPACE/NAME, or NAMESPACE/NAME/LISTENER", 570)
]
Port = Annotated[int, Field(ge=1, le=65535)]


class IngressSettings(Topic):
    """The settings of the Ingress."""

    ingress_enabled: Annotated[
        bool,
        Setting(
            purpose="Whether an Ingress, or with uiGateway an HTTPRoute, exposes the web UI outside Kubernetes",
            allowed="true or false; in production false",
            change=IN_PLACE,
        ),
    ] = False
    ingress_host: Annotated[
        OptionalHost,
        Setting(
            purpose="The host name of the Ingress or the HTTPRoute",
            allowed="a DNS name such as consul.example.com; not an IP address, the name of a Kubernetes Service, or "
            "server.DATACENTER.DOMAIN; required if ingressEnabled is true",
            change=IN_PLACE,
        ),
    ] = ""
    ingress_port: Annotated[
        Port,
        Setting(
            purpose="The port at which browsers reach the ingress controller over HTTPS, for the output uiUrl",
            allowed="a port, 1 to 65535",
            change=IN_PLACE,
        ),
    ] = 443
    ingress_class: Annotated[
        OptionalName,
        Setting(
            purpose="The IngressClass of the Ingress; empty for the default class",
            allowed="an IngressClass name, or empty for the default class",
            change=IN_PLACE,
        ),
    ] = ""
    ingress_annotations: Annotated[
        Annotations,
        Setting(
            purpose="Annotations for the ingress controller",
            allowed='a map of strings such as {"example.com/name": "any text"}, at most 255 KiB',
            change=IN_PLACE,
        ),
    ] = {}
    ingress_namespace: Annotated[
        OptionalLabel,
        Setting(
            purpose="The namespace of the ingress controller's pods, which may connect to the servers' HTTPS port",
            allowed="a namespace name, or empty if the requests do not come from the pod network, as with the host "
            "network, GKE's load balancer or Cilium's proxy: any caller may then reach the servers' HTTPS port, "
            "unless nodeAddresses is set",
            change=IN_PLACE,
        ),
    ] = ""
    ingress_tls_secret: Annotated[
        OptionalName,
        Setting(
            purpose="The TLS Secret of the Ingress; empty for a certificate signed by the cluster's own CA",
            allowed="the name of a kubernetes.io/tls Secret in the cluster's namespace, or empty for a certificate "
            "signed by the cluster's own CA; not empty if an issuer in caIssuers signs",
            change=IN_PLACE,
        ),
    ] = ""
    ingress_await: Annotated[
        bool,
        Setting(
            purpose="Whether an update waits, at most 10 minutes, until the ingress controller reports an address",
            allowed="true or false",
            change=IN_PLACE,
        ),
    ] = False
    ui_gateway: Annotated[
        OptionalParent,
        Setting(
            purpose="The Gateway of Kubernetes' Gateway API through which an HTTPRoute exposes the web UI, instead of "
            "an Ingress. ingressHost, ingressPort and ingressNamespace then describe this Gateway",
            allowed="NAMESPACE/NAME, or NAMESPACE/NAME/LISTENER for one listener; empty for an Ingress. It needs "
            "ingressEnabled; in production empty",
            change=IN_PLACE,
        ),
    ] = ""
    ui_service_type: Annotated[
        Literal["ClusterIP", "NodePort", "LoadBalancer"],
        Setting(
            purpose="The type of the web UI's Service. With NodePort or LoadBalancer, anybody may connect to the "
            "servers' HTTPS port",
            allowed="ClusterIP, NodePort or LoadBalancer; in production ClusterIP",
            change=IN_PLACE,
        ),
    ] = "ClusterIP"

    @property
    def has_ingress(self) -> bool:
        """Return whether the stack has an Ingress."""
        return self.ingress_enabled and not self.ui_gateway

    @property
    def signs_for_ingress(self) -> bool:
        """Return whether the cluster's own CA signs the certificate that browsers see."""
        return self.has_ingress and not self.ingress_tls_secret

    @property
    def named_ingress_class(self) -> str:
        """Return the class that the setting or the older annotation names; empty for the default class."""
        return self.ingress_class or self.ingress_annotations.get(_CLASS, "")

    @property
    def ingress_is_local(self) -> bool:
        """Return whether the Ingress is meant only for the local Kubernetes, as that of Pulumi.dev.yaml is."""
        return self.ingress_class == _LOCAL_CLASS and self.ingress_host.endswith(".localhost")

    @property
    def exposes_ui_service(self) -> bool:
        """Return whether the web UI's Service can be reached from outside Kubernetes."""
        return self.ui_service_type != "ClusterIP"

    @property
    def ui_url(self) -> str | None:
        """Return the URL of the web UI through the Ingress or the HTTPRoute, if there is one."""
        port = "" if self.ingress_port == 443 else f":{self.ingress_port}"
        return f"https://{self.ingress_host}{port}" if self.ingress_enabled else None

    def _conflicts(self) -> Iterator[Conflict]:
        if self.production and self.exposes_ui_service:
            yield Conflict(["ui_service_type"])
        if self.ui_gateway and self.production:
            yield Conflict(["ui_gateway"], "production must not expose the web UI: use kubectl port-forward")
        elif self.ui_gateway and not self.ingress_enabled:
            yield Conflict(["ui_gateway"], "the web UI is not exposed: set ingressEnabled to true, or remove uiGateway")
        elif self.ui_gateway:
            # Annotations may hold a login or a list of allowed addresses, which the route would silently lack.
            reason = "only an Ingress uses it, and uiGateway replaces the Ingress: remove it, and configure the Gateway"
            yield from (Conflict([name], reason) for name in _OF_INGRESS_ONLY if getattr(self, name))
        # Kubernetes refuses an Ingress with two classes.
        if self.ingress_class and self.ingress_annotations.get(_CLASS, self.ingress_class) != self.ingress_class:
            reason = f"ingressClass is {self.ingress_class}: remove the annotation"
            yield Conflict(["ingress_annotations"], reason, f'["{_CLASS}"]', self.ingress_annotations[_CLASS])
