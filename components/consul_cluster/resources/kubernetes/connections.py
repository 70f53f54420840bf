"""The callers, targets and ports of connections, from which network/policies.py makes NetworkPolicies. Pure."""

from collections.abc import Iterable
from ipaddress import ip_network

from pulumi_kubernetes.networking.v1 import NetworkPolicyPeerArgsDict, NetworkPolicyPortArgsDict

from consul_cluster.basics.naming import Naming
from consul_cluster.settings import CoreSettings

Peers = list[NetworkPolicyPeerArgsDict]
Ports = list[NetworkPolicyPortArgsDict]
Connection = tuple[Peers, Peers, Ports]
"""The callers, their targets, and the ports of the targets. Without ports, the callers may use all ports."""


def tcp(*ports: int) -> Ports:
    """Return TCP ports."""
    return [{"port": port, "protocol": "TCP"} for port in ports]


def tcp_and_udp(port: int) -> Ports:
    """Return a port of both protocols."""
    return [{"port": port, "protocol": "TCP"}, {"port": port, "protocol": "UDP"}]


def with_labels(labels: dict[str, str]) -> Peers:
    """Return the pods with these labels in the cluster's namespace."""
    return [{"pod_selector": {"match_labels": labels}}]


def in_namespaces(names: Iterable[str]) -> Peers:
    """Return peers for namespaces, selected by the label that Kubernetes sets on each; skip empty names."""
    return [{"namespace_selector": {"match_labels": {"kubernetes.io/metadata.name": name}}} for name in names if name]


def in_addresses(addresses: Iterable[str]) -> Peers:
    """Return peers for IP addresses or networks."""
    return [{"ip_block": {"cidr": str(ip_network(address))}} for address in addresses]


# The ports of Kubernetes' API: that of its Service, and those of API servers, also of minikube and MicroK8s.
KUBERNETES_API = tcp(443, 6443, 8443, 16443)

# Stands for a rule without peers. With Cilium, the block 0.0.0.0/0 includes neither pods nor nodes:
# https://github.com/cilium/cilium/issues/20550
ANYBODY: Peers = [{}]


def agent_pods(naming: Naming, role: str | None = None) -> Peers:
    """Return the servers or the clients; without a role, both."""
    return with_labels(naming.labels(role))


def workload_pods(naming: Naming, *workloads: str) -> Peers:
    """Return the pods of Jobs or Deployments in the cluster's namespace."""
    return [pods for workload in workloads for pods in with_labels(naming.workload_labels(workload))]


def openshift_dns(settings: CoreSettings) -> Peers:
    """Return the namespace of OpenShift's DNS; nothing on another Kubernetes.

    https://docs.redhat.com/en/documentation/openshift_container_platform/4.20/html/networking_operators/dns-operator
    """
    return in_namespaces(["openshift-dns"] if settings.openshift else [])
