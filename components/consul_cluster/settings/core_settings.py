"""The settings of the cluster itself, in one model, and the rules between settings of several topics. Pure.

Each topic is a class in a file of its own, and each setting is one field of it: its type, its default, and a `Setting`
that documents it. Error messages, Pulumi.yaml, docs/reference/settings.md, the plugin's schema and the refusals are
derived from these fields (`make docs` writes the files).
"""

from collections.abc import Iterator, Sequence
from typing import Any, Self

from pydantic import model_validator

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.basics.image_references import tag_version
from consul_cluster.settings.access_settings import AccessSettings
from consul_cluster.settings.client_settings import ClientSettings
from consul_cluster.settings.cluster_settings import ClusterSettings
from consul_cluster.settings.consul_settings import ConsulSettings
from consul_cluster.settings.ingress_settings import IngressSettings
from consul_cluster.settings.key_settings import KeySettings
from consul_cluster.settings.kubernetes_syntax import is_service_name
from consul_cluster.settings.network_settings import NetworkSettings, first_misfit
from consul_cluster.settings.parsing import ParsedSettings
from consul_cluster.settings.pod_settings import PodSettings
from consul_cluster.settings.problems import NOT_SHOWN, Problem, SettingsError
from consul_cluster.settings.scheduling_settings import SchedulingSettings
from consul_cluster.settings.server_settings import ServerSettings
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import MOST_ENTRIES

# Few nodes have so many cores, so such a request probably lacks its unit.
_DOUBTFUL_CORES = 100

# The first version of Consul in which a login can get a policy: https://github.com/hashicorp/consul/pull/19499
_BINDS_POLICIES = (1, 18)


# Pydantic puts the fields of the last class first, so the topics are in reverse order.
class CoreSettings(
    ParsedSettings,
    ConsulSettings,
    PodSettings,
    SchedulingSettings,
    IngressSettings,
    NetworkSettings,
    AccessSettings,
    KeySettings,
    ClientSettings,
    ServerSettings,
    ClusterSettings,
):
    """The settings of the cluster itself. Those of each add-on are a subclass."""

    @property
    def stable_clients(self) -> bool:
        """Return whether clients keep their address and stay members when they restart, by a Service for each.

        The pods of a DaemonSet have no names that stay, and agents outside Kubernetes cannot reach a ClusterIP.
        """
        return self.client_kind != DAEMON_SET and not self.server_addresses

    @property
    def prepares_upgrades(self) -> bool:
        """Return whether the running servers answer an add-on's Jobs before an upgrade of Consul."""
        return False

    def _conflicts(self) -> Iterator[Conflict]:
        if self.ingress_enabled and self.production:
            yield Conflict(["ingress_enabled"])
        elif self.ingress_enabled and not self.ingress_host:
            yield Conflict(["ingress_host"], "the Ingress needs a host name")
        elif self.ingress_enabled and self._names_agents(self.ingress_host):
            yield Conflict(["ingress_host"])
        elif self.signs_for_ingress and self.issuer:
            reason = "the Ingress needs a certificate: an issuer in caIssuers signs only for agents"
            yield Conflict(["ingress_tls_secret"], reason)
        addresses, outside = self.server_addresses, self.outside_agents
        if 0 < len(addresses) < self.server_replicas:
            reason = f"serverAddresses has {len(addresses)} addresses for serverReplicas = {self.server_replicas}"
            yield Conflict(["server_addresses", "server_replicas"], f"{reason}: add an address for each server")
        elif outside and not addresses:
            yield Conflict(["outside_agents"], "they need serverAddresses to reach the servers")
        elif (index := first_misfit([*addresses, *outside.values()])) is not None:
            reason = "each machine has an address of its own, no loopback address; all are IPv4, or all IPv6"
            if index < len(addresses):
                yield Conflict(["server_addresses"], reason, f"[{index}]", addresses[index])
            else:
                agent, address = [*outside.items()][index - len(addresses)]
                yield Conflict(["outside_agents"], reason, f".{agent}", address)
        yield from self._token_conflicts()

    def _token_conflicts(self) -> Iterator[Conflict]:
        if (tokens := len(self.service_tokens) + len(self.access_tokens) + len(self.outside_agents)) > MOST_ENTRIES:
            reason = f"serviceTokens, accessTokens and outsideAgents have {tokens} entries together"
            yield Conflict(["service_tokens", "access_tokens"], f"{reason}; at most {MOST_ENTRIES}")
        if self.access_logins and () < tag_version(self.image) < _BINDS_POLICIES:
            reason = "logins need Consul 1.18 or later: upgrade image first, or remove them"
            yield Conflict(["access_tokens"], reason, value=NOT_SHOWN)

    def _unfit_for_new_cluster(self) -> Iterator[Conflict]:
        users = [name for name, namespaces in self._other_namespaces().items() if self.namespace in namespaces]
        if self.create_namespace and users:
            reason = f"{self.namespace} is the namespace of the cluster and of others"
            yield Conflict(["namespace", *users], reason)

    def _other_namespaces(self) -> dict[str, Sequence[str]]:
        """Return the namespaces of others, by the field that names them."""
        return {"client_namespaces": self.client_namespaces, "ingress_namespace": [self.ingress_namespace]}

    @model_validator(mode="before")
    @classmethod
    def _with_production_defaults(cls, values: dict[str, Any]) -> dict[str, Any]:
        if str(values.get("environment")).strip().lower() != "production":
            return values
        defaults = {entry.key: entry.setting.in_production for entry in cls.entries() if entry.setting.in_production}
        return defaults | values

    @model_validator(mode="after")
    def _refuse_conflicts(self) -> Self:
        if problems := [*map(self._explained, self._of_all_topics("_conflicts"))]:
            raise SettingsError(problems)
        return self

    def doubtful(self) -> Iterator[Problem]:
        """Yield the values that may not be what somebody meant. A running cluster may keep them."""
        yield from super().doubtful()
        for name, path, resources in (
            ("server_resources", "", self.server_resources),
            ("client_resources", "", self.client_resources),
            *(("sidecars", f"[{index}].resources", each.resources) for index, each in enumerate(self.sidecars)),
        ):
            if (cpu := resources.requests.cpu) and cpu.isdecimal() and float(cpu) >= _DOUBTFUL_CORES:
                reason = 'a number without a unit means whole cores: write thousandths, such as "500m" for half a core'
                yield self.problem(name, cpu, path=f"{path}.requests.cpu")._replace(allowed="", reason=reason)

    def unfit_for_new_cluster(self) -> list[Problem]:
        """Return the values that only a running cluster may keep."""
        return [*map(self._explained, self._of_all_topics("_unfit_for_new_cluster")), *self.doubtful()]

    def check_new_cluster(self) -> None:
        """Raise SettingsError if there is a value that only a running cluster may keep."""
        if problems := self.unfit_for_new_cluster():
            raise SettingsError(problems)

    def _of_all_topics(self, method: str) -> Iterator[Conflict]:
        """Yield the conflicts of each class that defines this method, in the order of their fields."""
        for topic in reversed(type(self).__mro__):
            if method in vars(topic):
                yield from vars(topic)[method](self)

    def _explained(self, conflict: Conflict) -> Problem:
        """Return the problem for a conflict. The culprit is a setting that differs from its default."""
        changed = (name for name in conflict.fields if getattr(self, name) != type(self).model_fields[name].default)
        name = next(changed, conflict.fields[0])
        value = conflict.value or getattr(self, name)
        return self.problem(name, None if value in ("", (), {}) else value, conflict.reason, conflict.path)

    def _names_agents(self, host: str) -> bool:
        """Return whether agents verify each other by a host name: the Ingress' certificate has the same CA."""
        return (
            is_service_name(host)
            or f".{host}".endswith(f".svc.{self.cluster_domain}")
            or host == f"server.{self.datacenter}.{self.domain}"
        )
