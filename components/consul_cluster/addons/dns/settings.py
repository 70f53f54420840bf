"""The setting of Consul's names in Kubernetes' DNS. Pure."""

from collections.abc import Iterator
from typing import Annotated, Literal

from consul_cluster.settings import CoreSettings
from consul_cluster.settings.cluster_settings import hides_other_names
from consul_cluster.settings.setting import Change, Setting
from consul_cluster.settings.topic import Conflict


class DnsSettings(CoreSettings):
    """The setting of Consul's names in Kubernetes' DNS."""

    cluster_dns: Annotated[
        Literal["none", "coredns", "coredns-custom", "manual"],
        Setting(
            purpose="Who makes Kubernetes' DNS forward Consul's names, so that every pod resolves them: the stack "
            "(coredns; coredns-custom on AKS and k3s), you (manual), or nobody (none)",
            allowed="none, coredns, coredns-custom or manual",
            change=Change("in place, restarts no pod; the stack removes what it has added"),
        ),
    ] = "none"

    def _conflicts(self) -> Iterator[Conflict]:
        # A running cluster may have such a domain.
        if self.cluster_dns.startswith("coredns") and hides_other_names(self.domain, self.cluster_domain):
            reason = f"Consul would hide the names of others in its domain {self.domain}: use manual"
            yield Conflict(["cluster_dns"], reason)
