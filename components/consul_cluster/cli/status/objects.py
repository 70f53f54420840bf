"""Look at the stack's objects in Kubernetes, and at what would keep a server from starting again."""

import json
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial

from consul_cluster.addons.references import add_on_references
from consul_cluster.basics.kubectl import Kubectl, KubectlError, Object, answer, not_checked
from consul_cluster.cli.recorded_clusters import SECRET, RecordedCluster
from consul_cluster.cli.status.drift import drift
from consul_cluster.resources.kubernetes.pod_state import paused_rollout
from consul_cluster.resources.kubernetes.references import SUBJECT, Reference, by_place, core_references, read_missing
from consul_cluster.update.live.findings import by_name, described_moves, moved_agents, service_addresses
from consul_cluster.update.live.obstacles import Surroundings, obstacles, read_surroundings
from consul_cluster.update.rules.live_refusals import released

# kubectl reads the objects of a kind one after the other, and a cluster may have a hundred Services.
_ANSWER_SECONDS = 60
_CALLS_AT_ONCE = 4


@dataclass(frozen=True)
class ObjectReport:
    """What the objects say. `addresses` are those that the agents must advertise, as far as this is known, by name."""

    problems: Sequence[str] = ()
    warnings: Sequence[str] = ()
    blocks_restart: bool = False
    recognized: bool = False
    """Whether an object has the UID that the state has, so that this is the stack's cluster."""
    addresses: Mapping[str, str] = field(default_factory=dict[str, str])


def look_at_objects(cluster: RecordedCluster) -> ObjectReport:
    """Return what kubectl's current context has of the cluster. What cannot be read is named in a warning."""
    kubectl, kinds = Kubectl(seconds=_ANSWER_SECONDS), sorted({each["kind"] for each in cluster.objects})
    # A call for each kind, because the user may lack the right to read some.
    with ThreadPoolExecutor(_CALLS_AT_ONCE) as pool:
        answers = dict(zip(kinds, pool.map(partial(answer, _read, kubectl, cluster), kinds), strict=True))
        asked = [pool.submit(answer, read_missing, group, kubectl) for group in by_place(references_of(cluster))]
    named = [future.result() for future in asked]
    stateful_sets = answers.get("StatefulSet", [])
    servers = by_name([] if isinstance(stateful_sets, KubectlError) else stateful_sets, "StatefulSet")
    own = servers.get(cluster.naming.name)
    return object_report(cluster, answers, read_surroundings(kubectl, own, own) if own else Surroundings(), named)


def references_of(cluster: RecordedCluster) -> list[Reference]:
    """Return the objects that the cluster's settings name. Pure."""
    values = {key: value for key, value in cluster.settings.items() if SECRET not in str(value)}
    namespace = cluster.naming.namespace
    references = [*core_references(values, namespace), *add_on_references(values, namespace)]
    # An update checks the class together with the default class. Some controllers need no such object.
    if values.get("ingressEnabled") and (name := values.get("ingressClass")):
        effect = "the Ingress may have no controller"
        references.append(Reference("ingressClass", "IngressClass", "", name, effect, certain=False))
    return references


def object_report(
    cluster: RecordedCluster,
    answers: Mapping[str, Sequence[Object] | KubectlError],
    around: Surroundings,
    named: Sequence[Sequence[Reference] | KubectlError] = (),
) -> ObjectReport:
    """Return the report from the live objects of each kind. `named` are the answers of `read_missing`. Pure."""
    naming = cluster.naming
    absent = [reference for group in named if not isinstance(group, KubectlError) for reference in group]
    unread = next((group for group in named if isinstance(group, KubectlError)), None)
    live = {_key(each): each for found in answers.values() if not isinstance(found, KubectlError) for each in found}
    read = [each for each in cluster.objects if not isinstance(answers[each["kind"]], KubectlError)]
    missing = {each["metadata"]["name"] for each in read if _key(each) not in live}
    missing |= {reference.name for reference in absent}
    objects = [each for each in live.values() if each["metadata"].get("namespace") in (None, naming.namespace)]
    stateful_sets = by_name(objects, "StatefulSet")
    servers = stateful_sets.get(naming.name)
    blocking = [*obstacles(servers, around)] if servers else []
    found = [each for each in blocking if each.missing not in missing]
    volumes = by_name(objects, "PersistentVolume")
    moves = moved_agents(naming, objects)
    problems = [
        *(reference.absence() for reference in absent if reference.certain),
        *(drift(each, live.get(_key(each)), naming.namespace) for each in read),
        *(each.text for each in found if each.certain),
        *released([name for name, volume in volumes.items() if _is_released(volume, cluster)]),
        *map(paused_rollout, stateful_sets.values()),
        *described_moves(moves),
    ]
    return ObjectReport(
        problems=[*dict.fromkeys(filter(None, problems))],
        warnings=[
            *(reference.absence() for reference in absent if not reference.certain),
            *(each.text for each in found if not each.certain),
            *filter(None, (not_checked({**answers, SUBJECT: unread}), around.unchecked)),
        ],
        recognized=any(
            each["metadata"].get("uid") == live[_key(each)]["metadata"]["uid"] for each in read if _key(each) in live
        ),
        blocks_restart=any(each.certain for each in blocking),
        addresses={} if moves or cluster.settings.get("serverAddresses") else service_addresses(objects),
    )


def _is_released(volume: Object, cluster: RecordedCluster) -> bool:
    """Return whether the volume of a declared server has lost its claim."""
    is_used = volume["metadata"]["name"].endswith(tuple(f"-{pod}" for pod in cluster.server_pods))
    return is_used and volume["status"].get("phase") == "Released"


def _key(subject: Object) -> tuple[str, str, str]:
    return subject["kind"], subject["metadata"].get("namespace", ""), subject["metadata"]["name"]


def _read(kubectl: Kubectl, cluster: RecordedCluster, kind: str) -> list[Object]:
    items = {
        _key(each): {"apiVersion": each["apiVersion"], "kind": kind, "metadata": {"name": name, "namespace": namespace}}
        for each in cluster.objects
        for found, namespace, name in [_key(each)]
        if found == kind
    }
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": [*items.values()]}).encode()
    return kubectl.objects("", "--filename=-", "--ignore-not-found", "--show-managed-fields", stdin=manifest)
