"""Policy enforced-acls: in production, agents refuse what no token allows.

https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/acl
"""

from collections.abc import Iterator, Sequence

from .agent_configurations import agent_config
from .clusters import clusters
from .resources import Resource, Violation
from .values import UNKNOWN, leaves


def unenforced_acls(stack: Sequence[Resource]) -> Iterator[Violation]:
    """Yield agents of production without ACLs, or with ACLs that allow what no rule forbids: Consul's defaults."""
    for cluster in (cluster for cluster in clusters(stack) if cluster.production):
        for agents in cluster.agents:
            config = agent_config(cluster, agents)
            sources = [agents, *cluster.in_namespace("ConfigMap", "Secret")]
            # A file that the preview does not know yet may have the setting.
            all_known = not any(leaf.value is UNKNOWN for source in sources for leaf in leaves(source.properties))
            for setting, required in (("enabled", True), ("default_policy", "deny")):
                value = config.get("acl", setting)
                if value not in (required, UNKNOWN) and (value is not None or all_known):
                    yield Violation(
                        config.source("acl", setting),
                        f"acl.{setting} is {'missing' if value is None else str(value).lower()} for {agents}",
                        str(required).lower(),
                        "Set it: without it, anyone who reaches an agent can change everything in Consul.",
                    )
