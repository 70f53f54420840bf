"""NetworkPolicies that let everybody call Consul's agents."""

import re
from collections.abc import Iterator
from typing import Any

from .clusters import DeclaredCluster
from .pods import agent_ports, labels_of_pods
from .resources import Resource, Violation
from .selectors import selects
from .values import UNKNOWN, dig, sequence

# More addresses than the largest private networks, 10.0.0.0/8 and fc00::/7, have.
_ALL_ADDRESSES = re.compile(r".*/[0-6]")

# A namespace that no rule names. A pod without labels represents all pods.
_ANY_NAMESPACE = {"kubernetes.io/metadata.name": "any"}


def open_networks(cluster: DeclaredCluster) -> Iterator[Violation]:
    """Yield NetworkPolicies that open ports of Consul to all pods of the Kubernetes cluster, or to all addresses."""
    for policy in cluster.in_namespace("NetworkPolicy"):
        # Without a selector, a NetworkPolicy selects all pods, but a patch does not change the selector.
        selector: Any = policy.get("spec", "podSelector") or (None if policy.patch else {})
        selected = [
            agents
            for agents in cluster.agents
            if any(selects(selector, labels, if_unknown=False) for labels in labels_of_pods(agents))
        ]
        rules = sequence(policy.get("spec", "ingress"))
        if any(_for_everybody(rule) and _opens_consul(rule, agents) for rule in rules for agents in selected):
            yield Violation(
                policy,
                "lets everybody call Consul's agents",
                "only named peers in production",
                "Remove the rule. List the namespaces that use Consul in clientNamespaces of the ConsulCluster.",
            )


def _for_everybody(rule: Any) -> bool:
    """Return whether a rule has a peer that includes everybody, or no peers, which means the same."""
    peers = dig(rule, "from")
    return peers is not UNKNOWN and (not peers or any(map(_is_everybody, sequence(peers))))


def _is_everybody(peer: Any) -> bool:
    if _ALL_ADDRESSES.fullmatch(str(dig(peer, "ipBlock", "cidr"))):
        return True
    pods: Any = dig(peer, "podSelector") or {}
    return selects(dig(peer, "namespaceSelector"), _ANY_NAMESPACE, if_unknown=False) and selects(
        pods, {}, if_unknown=False
    )


def _opens_consul(rule: Any, agents: Resource) -> bool:
    """Return whether a rule opens a port of Consul's container. Anybody may call other containers of its pods."""
    allowed = dig(rule, "ports")
    return not allowed or any(_includes(item, port) for item in sequence(allowed) for port in agent_ports(agents))


def _includes(allowed: Any, port: Any) -> bool:
    """Return whether an item of a rule's `ports`, which may be a range or a name, includes a container's port."""
    first, last = dig(allowed, "port"), dig(allowed, "endPort")
    if isinstance(first, int):
        return dig(port, "containerPort") in range(first, (last if isinstance(last, int) else first) + 1)
    return first in (None, dig(port, "name"))
