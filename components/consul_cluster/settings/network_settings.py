"""The settings of the network around the pods: DNS, nodes, load balancers, and agents outside Kubernetes. Pure."""

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Annotated

from pydantic import AfterValidator

from consul_cluster.settings.problems import Refusal
from consul_cluster.settings.setting import IN_PLACE, Change, Setting, guarded
from consul_cluster.settings.topic import Topic
from consul_cluster.settings.value_types import Address, Addresses, Label, Word


def first_misfit(addresses: Iterable[str]) -> int | None:
    """Return the index of the first address that no other machine of the same network may have; None if all fit."""
    seen: set[IPv4Address | IPv6Address] = set()
    versions: set[int] = set()
    for index, address in enumerate(map(ip_address, addresses)):
        versions.add(address.version)
        anywhere = address.is_loopback or address.is_unspecified or address.is_multicast
        if anywhere or address in seen or len(versions) > 1:
            return index
        seen.add(address)
    return None


def _as_range(text: str) -> str:
    """Return a CIDR as Kubernetes writes it. Raises Refusal if it is none, or has bits after its prefix."""
    try:
        network = ip_network(text, strict=False)
    except ValueError:
        network = None
    if network is None or "%" in text:
        raise Refusal(allowed="a CIDR, such as 10.0.0.0/16")
    if network.network_address != ip_address(text.partition("/")[0]):
        raise Refusal("it is the address of a machine in a network", instead=str(network))
    return str(network)


# As Kubernetes writes the address of a load balancer.
CanonicalAddresses = Annotated[Addresses, AfterValidator(lambda addresses: tuple(map(str, map(ip_address, addresses))))]
AgentAddresses = dict[Label, Address]
AddressRanges = tuple[Annotated[Word, AfterValidator(_as_range)], ...]


class NetworkSettings(Topic):
    """The settings of the network around the pods."""

    dns_addresses: Annotated[
        Addresses,
        Setting(
            purpose="The addresses at which the cluster's pods may reach port 53, besides the pods in kube-system and "
            "169.254.20.10. Without them, the pods may reach this port at any address",
            allowed="a list of IP addresses, or empty",
            change=IN_PLACE,
        ),
    ] = ()
    node_addresses: Annotated[
        AddressRanges,
        Setting(
            purpose="The nodes' addresses. Set them if the ingress controller, Prometheus or a DNS cache uses the host "
            "network. Every program in the host network can then connect to the ports that are open to them",
            allowed="a list of CIDRs, such as [10.0.0.0/16]",
            change=IN_PLACE,
        ),
    ] = ()
    check_addresses: Annotated[
        AddressRanges,
        Setting(
            purpose="The addresses outside clientNamespaces whose health the clients may check, at any port",
            allowed="a list of CIDRs, such as [10.1.0.0/24]",
            change=IN_PLACE,
        ),
    ] = ()
    server_addresses: Annotated[
        CanonicalAddresses,
        Setting(
            purpose="The addresses at which agents outside Kubernetes reach the servers: the first for consul-0, the "
            "second for consul-1, … A load balancer assigns them, and the servers advertise them",
            allowed="at least as many different IP addresses as serverReplicas, all IPv4 or all IPv6; or empty",
            change=guarded(
                "rolling update if you set or empty the list; you can append addresses, but not change that of a "
                "running server",
                restarts_servers=True,
            ),
        ),
    ] = ()
    outside_agents: Annotated[
        AgentAddresses,
        Setting(
            purpose="The clients outside Kubernetes that may join the cluster, with their addresses",
            allowed='with serverAddresses: a map from names to IP addresses, such as {"vm-1": "10.1.0.5"}. Each '
            "address differs from all others, and from those in serverAddresses. A name has at most 63 lower-case "
            "letters, digits and -, and does not begin with the cluster's name and -",
            change=Change("in place, restarts no pod; removing an agent revokes its token"),
        ),
    ] = {}
