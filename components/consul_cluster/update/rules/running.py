"""Rules that compare the update with the cluster that runs: with its record, and with its objects. Pure."""

from collections.abc import Iterator

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.settings import PROJECT
from consul_cluster.settings.generations import generation_name
from consul_cluster.state.record import CA_KEY, FIXED
from consul_cluster.state.stack_state import declared_replicas
from consul_cluster.update.finding import Finding, errors, warnings
from consul_cluster.update.live.findings import (
    by_name,
    deleted_storage,
    described_moves,
    detached_pods,
)
from consul_cluster.update.plan import Facts, Found, Plan
from consul_cluster.update.rules.changes import Running, refusals
from consul_cluster.update.rules.live_refusals import another_cluster, another_kubernetes, blocked, scaled_by_hand


def known_format(_plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield an error if a later version has written the record."""
    return errors(filter(None, [facts.update.last.later_format]))


def location(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield an error if this is another Kubernetes. A cluster that was never healthy may move to an empty one."""
    if facts.found is Found.OTHER:
        yield Finding(another_cluster(plan.naming))
    if facts.found is Found.NOTHING and plan.update.healthy:
        yield Finding(another_kubernetes(plan.naming))


def earlier_attempts(plan: Plan, _facts: Facts) -> Iterator[Finding]:
    """Yield the changes of the namespace that are refused although the cluster was never healthy."""
    settings, update, last = plan.settings, plan.update, plan.update.last
    if update.healthy:
        return
    takes_over = last.namespace == settings.namespace and not last.created_namespace
    if takes_over if settings.create_namespace else update.has_namespace:
        yield Finding(f"{PROJECT}:createNamespace cannot change: {FIXED['createNamespace']}. Set it back")
    if settings.namespace in last.namespaces[:-1]:
        yield Finding(
            f"{PROJECT}:namespace cannot go back to {settings.namespace}, where an earlier attempt left objects: the "
            f"next successful update removes them. Choose {last.namespaces[-1]}, or another name"
        )
    if update.starts_over:
        yield Finding(f"The cluster was never healthy, and starts over: attempt {update.attempt}", certain=False)


def changes(plan: Plan, _facts: Facts) -> Iterator[Finding]:
    """Yield each change in changes.py that the cluster would not survive. Nothing is refused until it was healthy."""
    settings, update = plan.settings, plan.update
    if not update.healthy:
        return
    fingerprints = {generation_name(CA_KEY, number): fingerprint(ca.identity) for number, ca in plan.given_cas.items()}
    before, after = {**update.last.values}, {**update.record, **fingerprints}
    if update.storage_class:
        before["storageClass"] = update.storage_class
    running = Running(
        # Not that of the record, so that a failed upgrade can be rolled back.
        image=update.confirmed.image,
        load_balanced=update.load_balanced,
        # Servers may be missing that would have to know other tokens.
        fixed_tokens=settings.allow_degraded and update.confirmed.acl_enabled,
    )
    # The record may be of an update that failed. Then some agents have its keys, and others those that were confirmed.
    found = [*refusals({**before, **update.generations}, after, running), *refusals(before, after)]
    if update.running_servers:
        # The record may also have another number of servers than their StatefulSet.
        restarts = Running(restarts=update.outdated_servers or update.last.restarts_servers(settings))
        found += refusals({"serverReplicas": update.running_servers}, after, restarts)
    yield from errors(found)


def live_servers(plan: Plan, facts: Facts) -> Iterator[Finding]:
    """Yield what others have done to the servers. It refuses a restart, after which servers would stay down.

    The hook of the servers looks again before any restart, but by then the agents' ConfigMap may have been replaced.
    """
    naming, settings, objects = plan.naming, plan.settings, facts.objects
    if servers := by_name(objects, "StatefulSet").get(naming.name):
        moved = any(move.config_map == naming.addresses for move in plan.moves)
        refuses = (moved or plan.update.last.restarts_servers(settings)) and not settings.allow_degraded
        damage = [each.text for find in (deleted_storage, detached_pods) for each in find(servers, objects)]
        yield from errors(blocked(damage)) if refuses else warnings(damage)
        replicas, declared = servers["spec"]["replicas"], declared_replicas(servers)
        if replicas != declared:
            yield Finding(scaled_by_hand(naming, replicas, declared), certain=refuses and replicas < declared)
    yield from warnings(described_moves(plan.moves))
    if settings.allow_degraded:
        yield Finding("allowDegraded is true: servers may restart although others are missing", certain=False)
