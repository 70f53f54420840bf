"""Agents outside Kubernetes: their configuration files, and the names that they may have. Pure."""

from collections.abc import Iterator, Mapping
from typing import Any

from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.acl_tokens import acl_stanza
from consul_cluster.resources.consul.agent_config import size_limits, tls_stanza
from consul_cluster.settings import CoreSettings, Problem

# As in HashiCorp's packages for Linux, https://developer.hashicorp.com/consul/docs/deploy/server/vm/requirements
_DATA_DIR = "/opt/consul"
_CA_FILE = "/etc/consul.d/ca.pem"


def outside_config(
    settings: CoreSettings, agent: str, gossip_key: str, token: str | None, stanzas: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the configuration file of an agent in `outside_agents`; `token` is its ACL token, if there are ACLs.

    `stanzas` are those that add-ons give to all agents.
    """
    config: dict[str, Any] = {
        "node_name": agent,
        "advertise_addr": settings.outside_agents[agent],
        "datacenter": settings.datacenter,
        "domain": settings.domain,
        "data_dir": _DATA_DIR,
        "retry_join": [*settings.server_addresses[: settings.server_replicas]],
        "leave_on_terminate": True,
        "encrypt": gossip_key,
        # The servers issue the certificate for its calls.
        "auto_encrypt": {"tls": True},
        "tls": tls_stanza(_CA_FILE),
        **stanzas,
    }
    if limits := size_limits(settings):
        config["limits"] = limits
    return config | ({"acl": acl_stanza({"agent": token, "dns": token})} if token else {})


def unusable_names(naming: Naming, settings: CoreSettings) -> Iterator[Problem]:
    """Yield a problem if agents outside Kubernetes have names that pods of this cluster could have."""
    for agent, address in settings.outside_agents.items():
        if agent.startswith(f"{naming.name}-"):
            reason = f"names that begin with {naming.name}- are those of pods"
            yield settings.problem("outside_agents", address, reason, f".{agent}", allowed=True)
            return
