"""The settings of the pods, Services and external services that get into the catalog. Pure."""

import re
from collections.abc import Iterator
from ipaddress import ip_address
from typing import Annotated

from consul_cluster.basics.identity import AGENT, DAEMON_SET
from consul_cluster.settings import CoreSettings, ResourceAmounts, Resources
from consul_cluster.settings.kubernetes_syntax import is_host_name, is_ip
from consul_cluster.settings.network_settings import first_misfit
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.setting import IN_PLACE, Change, Setting
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import RESOURCES_ALLOWED, Host, Label, distinct, only

# A ResourceQuota may demand each of the four.
DEFAULT_REGISTRATION_RESOURCES = Resources(
    requests=ResourceAmounts(cpu="20m", memory="16Mi"), limits=ResourceAmounts(cpu="500m", memory="64Mi")
)

# They are one environment variable of a pod, which has at most 128 KiB.
_MOST_ADDRESSES = 150


def host_and_port(address: str) -> tuple[str, int]:
    """Return the parts of HOST:PORT. Raises ValueError if it has another form."""
    found = re.fullmatch(r"(?:\[(?P<ip>.*:.*)\]|(?P<host>[^:]*?)\.?):(?P<port>[0-9]{1,5})", address)
    if not found or not 0 < int(found["port"]) < 2**16:
        raise ValueError(address)
    host = found["ip"] or found["host"]
    if is_ip(host) and first_misfit([host]) is None:
        return str(ip_address(host)), int(found["port"])
    if not is_host_name(host) or host == "localhost":
        raise ValueError(address)
    return host, int(found["port"])


_Address = Annotated[Host, only(lambda address: bool(host_and_port(address)))]
ServiceName = Annotated[
    Label,
    only(
        lambda name: name != AGENT and not name.endswith("-sidecar-proxy"),
        f"a service other than {AGENT} and NAME-sidecar-proxy",
    ),
]
ExternalServices = dict[ServiceName, Annotated[tuple[_Address, ...], only(bool, "at least one HOST:PORT"), distinct()]]


class CatalogSettings(CoreSettings):
    """The settings of the registration of pods and Services."""

    register_pods: Annotated[
        bool,
        Setting(
            purpose="Whether pods in `clientNamespaces` with the annotation `consul-cluster/port` become instances of "
            "the service with the name of their ServiceAccount. Needs Kubernetes 1.36",
            allowed="true or false; true only with clientNamespaces and a client",
            change=Change("in place, for pods that are created afterwards; `false` revokes the tokens that pods have"),
        ),
    ] = False
    registration_resources: Annotated[
        Resources,
        Setting(
            purpose="The resource requests and limits of the sidecar that registers a pod, which replace the default "
            "as a whole. Set them if a LimitRange refuses the default",
            allowed=RESOURCES_ALLOWED,
            change=Change("in place, for pods that are created afterwards"),
        ),
    ] = DEFAULT_REGISTRATION_RESOURCES
    register_services: Annotated[
        bool,
        Setting(
            purpose="Whether the endpoints of Services in `clientNamespaces` with the annotation "
            "`consul-cluster/service` become instances in Consul",
            allowed="true or false; true only with clientNamespaces and aclEnabled",
            change=Change("in place, restarts no agent; `false` removes the instances"),
        ),
    ] = False
    validate_services: Annotated[
        bool,
        Setting(
            purpose="Whether, with `registerServices`, Kubernetes refuses a Service with a wrong annotation",
            allowed="true or false; false on Kubernetes 1.27 to 1.29",
            change=IN_PLACE,
        ),
    ] = True
    service_namespace_suffix: Annotated[
        bool,
        Setting(
            purpose="Whether a Service is registered as `NAME-NAMESPACE`, unless its annotation gives it a name",
            allowed="true or false; true only with registerServices",
            change=Change("in place, restarts no agent; renames the services at once"),
        ),
    ] = False
    external_services: Annotated[
        ExternalServices,
        Setting(
            purpose="Services outside Kubernetes, with the addresses of their instances. Their names are reserved. "
            "Nobody checks their health",
            allowed='a map from a service to a list of HOST:PORT, such as {"db": ["db.example.com:5432", '
            f'"10.1.0.5:5432", "[fd00::5]:5432"]}}; at most {_MOST_ADDRESSES} addresses, no loopback address; '
            "empty if aclEnabled is false",
            change=Change("in place, restarts no agent"),
            secret=False,
        ),
    ] = {}

    @property
    def login_namespaces(self) -> tuple[str, ...]:
        """Return the namespaces whose ServiceAccounts may log in without an entry in `service_logins`."""
        return self.client_namespaces if self.register_pods and self.acl_enabled else ()

    @property
    def reserved_names(self) -> list[str]:
        """Return the names for which only listed ServiceAccounts may log in, and those of external services."""
        return [*super().reserved_names, *self.external_services]

    @property
    def has_sidecars(self) -> bool:
        """Return whether pods may have the sidecar: from the admission policy, or from their owner."""
        return self.register_pods or bool(self.service_logins)

    @property
    def syncs(self) -> bool:
        """Return whether the Service sync registers Services or external services."""
        return self.register_services or bool(self.external_services)

    def _conflicts(self) -> Iterator[Conflict]:
        if self.register_pods and not self.client_namespaces:
            yield Conflict(["register_pods"], "add the namespaces of the pods to clientNamespaces")
        if self.register_pods and self.client_kind != DAEMON_SET and not self.client_replicas:
            yield Conflict(["register_pods", "client_replicas"], "pods register with a client: raise clientReplicas")
        if self.service_namespace_suffix and not self.register_services:
            yield Conflict(["service_namespace_suffix"], "it applies only to Services: set registerServices to true")
        if (count := sum(map(len, self.external_services.values()))) > _MOST_ADDRESSES:
            yield Conflict(
                ["external_services"], f"it has {count} addresses; at most {_MOST_ADDRESSES}", value=NOT_SHOWN
            )
        if self.register_services and not self.client_namespaces:
            yield Conflict(["register_services"], "add the namespaces of the Services to clientNamespaces")
        if self.syncs and not self.acl_enabled:
            reason = "the Job that removes these instances needs ACLs: set aclEnabled to true"
            yield Conflict(["register_services", "external_services"], reason, value=NOT_SHOWN)
