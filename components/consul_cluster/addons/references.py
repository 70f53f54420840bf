"""The objects that the add-ons' settings name, for updates and for `consul-cluster status`. Pure."""

from collections.abc import Iterator

from consul_cluster.basics.identity import DNS_NAMESPACE
from consul_cluster.resources.kubernetes.references import Reference, Values, pull_secrets


def add_on_references(values: Values, namespace: str) -> Iterator[Reference]:
    """Yield the objects that the add-ons need if they are on."""
    if values.get("clusterDns") in ("coredns", "coredns-custom"):
        yield from pull_secrets(values, DNS_NAMESPACE)
    if name := values.get("monitoringNamespace"):
        effect = "the NetworkPolicies may keep Prometheus from the metrics"
        yield Reference("monitoringNamespace", "Namespace", "", name, effect, certain=False)
    if values.get("snapshotSchedule"):
        effect = "no snapshot can be saved"
        if name := values.get("snapshotClaim"):
            yield Reference("snapshotClaim", "PersistentVolumeClaim", namespace, name, effect)
        elif values.get("snapshotUrl") and (name := values.get("snapshotCredentials")):
            yield Reference("snapshotCredentials", "Secret", namespace, name, effect)
    for setting, name in _gateway_secrets(values):
        if name:
            yield Reference(setting, "Secret", namespace, name, "no new pod of this gateway can start")


def _gateway_secrets(values: Values) -> Iterator[tuple[str, str]]:
    for name, gateway in values.get("apiGateways", {}).items():
        for index, listener in enumerate(gateway["listeners"]):
            yield f"apiGateways.{name}.listeners[{index}].tlsSecret", listener.get("tlsSecret", "")
    for service, link in values.get("terminatingGateway", {}).items():
        yield f"terminatingGateway.{service}.caSecret", link.get("caSecret", "")
