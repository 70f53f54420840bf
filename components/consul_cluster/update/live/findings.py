"""What others have done to a cluster's pods, volumes and addresses. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.kubectl import Object
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.kubernetes.pod_state import crash, pod_state
from consul_cluster.state.stack_state import addresses_in
from consul_cluster.update.finding import Finding


class Move(NamedTuple):
    """An agent whose Service has another `address` than the one that is `listed` for it in a `config_map`."""

    agent: str
    config_map: str
    listed: str
    address: str


def by_name(objects: Iterable[Object], kind: str) -> dict[str, Object]:
    """Return the objects of a kind."""
    return {each["metadata"]["name"]: each for each in objects if each["kind"] == kind}


def is_being_deleted(subject: Object) -> bool:
    """Return whether only a finalizer or a grace period keeps an object."""
    return "deletionTimestamp" in subject["metadata"]


def claim_names(servers: Object) -> dict[str, str]:
    """Return the name of each server's claim, by the server's name. `servers` is their StatefulSet."""
    name, template = servers["metadata"]["name"], servers["spec"]["volumeClaimTemplates"][0]["metadata"]["name"]
    pods = (f"{name}-{ordinal}" for ordinal in range(int(servers["spec"]["replicas"])))
    return {pod: f"{template}-{pod}" for pod in pods}


def volumes_of(servers: Object, objects: Sequence[Object]) -> dict[str, Object]:
    """Return the PersistentVolume of each server that has one among the objects, by the server's name."""
    claims, volumes = by_name(objects, "PersistentVolumeClaim"), by_name(objects, "PersistentVolume")
    bound = {
        pod: claims[name]["spec"].get("volumeName") for pod, name in claim_names(servers).items() if name in claims
    }
    return {pod: volumes[name] for pod, name in bound.items() if name in volumes}


def deleted_storage(servers: Object, objects: Sequence[Object]) -> Iterator[Finding]:
    """Yield each claim and volume of the servers that is being deleted."""
    claims, volumes = by_name(objects, "PersistentVolumeClaim"), volumes_of(servers, objects)
    way = "Follow docs/how-to/operations/recover.md, Replace a deleted claim or volume"
    for server, claim in claim_names(servers).items():
        if claim in claims and is_being_deleted(claims[claim]):
            keeps = server in volumes and volumes[server]["spec"].get("persistentVolumeReclaimPolicy") == "Retain"
            effect = "the new pod will not get its volume" if keeps else "Kubernetes may delete its data"
            text = f"The claim {claim} is being deleted. When the server {server} stops, {effect}. {way}"
            yield Finding(text, server=server)
        elif server in volumes and is_being_deleted(volumes[server]):
            name = volumes[server]["metadata"]["name"]
            text = f"The volume {name} is being deleted, so a new pod of {server} may not get it. {way}"
            yield Finding(text, server=server)


def detached_pods(servers: Object, objects: Sequence[Object]) -> Iterator[Finding]:
    """Yield each server's pod that has lost a label. It keeps its name from a new pod."""
    pods, namespace = by_name(objects, "Pod"), servers["metadata"]["namespace"]
    for name in sorted(pods.keys() & claim_names(servers).keys()):
        lost = servers["spec"]["selector"]["matchLabels"].items() - pods[name]["metadata"].get("labels", {}).items()
        if labels := " ".join(f"{key}={value}" for key, value in sorted(lost)):
            yield Finding(
                f"The pod {name} has lost a label, so its StatefulSet and its Services ignore it. Run kubectl -n "
                f"{namespace} label --overwrite pod {name} {labels}",
                server=name,
            )


def stuck_servers(servers: Sequence[str], objects: Sequence[Object]) -> Iterator[str]:
    """Yield why each of the servers cannot be scheduled, or keeps crashing.

    The last server may crash, because a rolling update begins with it, and may repair it.
    """
    pods = by_name(objects, "Pod")
    for name in (name for name in servers if name in pods):
        pod = pods[name]
        containers = pod["status"].get("containerStatuses", ())
        restarts = sum(container["restartCount"] for container in containers if container["name"] == AGENT)
        has_node = "nodeName" in pod["spec"] or "nominatedNodeName" in pod["status"]
        if not has_node and pod_state(pod).startswith("Pending: "):
            yield f"{name} cannot be scheduled. {pod_state(pod)}"
        elif restarts > 1 and name != servers[-1] and (how := crash(pod)):
            yield f"{name} keeps crashing. {how}"


def service_addresses(objects: Sequence[Object]) -> dict[str, str]:
    """Return the address of each Service that has one, by name."""
    found = {name: each["spec"].get("clusterIP") for name, each in by_name(objects, "Service").items()}
    return {name: address for name, address in found.items() if address and address != "None"}


def moved_agents(naming: Naming, objects: Sequence[Object]) -> list[Move]:
    """Return the agents that are told to advertise an address which their Service does not have."""
    config_maps, services = by_name(objects, "ConfigMap"), service_addresses(objects)
    # With load balancers, the servers advertise those.
    names = (naming.client_addresses, *([] if naming.load_balanced_addresses in config_maps else [naming.addresses]))
    listed = {name: addresses_in(config_maps[name]) for name in names if name in config_maps}
    return [
        Move(agent, name, address, services[agent])
        for name, addresses in listed.items()
        for agent, address in addresses.items()
        if services.get(agent, address) != address
    ]


def described_moves(moves: Sequence[Move]) -> Iterator[str]:
    """Yield what is wrong if there are `moves`, and what helps."""
    if moves:
        first, more = moves[0], f"; {len(moves) - 1} more Services differ too" * (len(moves) > 1)
        yield (
            f"The Service {first.agent} has the address {first.address}, but the ConfigMap {first.config_map} tells "
            f"its agent to advertise {first.listed}{more}. This happens after a restore from a backup. pulumi up "
            "--refresh corrects the addresses, and restarts the agents that advertise a wrong one"
        )
