"""Rotate the gossip key."""

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.rotation.steps import Rotation, Step, Target, rotate, steps
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.scripts import with_library
from consul_cluster.settings.generations import GOSSIP_KEYS, generation_name
from consul_cluster.state.record import GOSSIP_KEY

_KEY_COUNTS = with_library('set +e; retry 10 "Not every member has told its gossip keys" key_counts')


def rotate_gossip(target: Target, server: Server) -> str:
    """Rotate the gossip key, or finish an interrupted rotation; return what the members have confirmed.

    Raises OperationError if a step fails. The same command goes on from there.
    """

    def plan(current: Step, cluster: RecordedCluster) -> list[Step]:
        coming = steps(GOSSIP_KEYS, current[GOSSIP_KEYS], cluster.generations(GOSSIP_KEYS))
        return [{GOSSIP_KEYS: generations} for generations in coming]

    def prove(_before: RecordedCluster, cluster: RecordedCluster) -> str:
        return _proof(target, cluster, server)

    return rotate(target, Rotation([GOSSIP_KEYS], plan, prove))


def _proof(target: Target, cluster: RecordedCluster, server: Server) -> str:
    """Check that all members have the new key as their only one, and return this as a sentence.

    Raises OperationError if a member differs.
    """
    (generation,) = cluster.generations(GOSSIP_KEYS)
    wanted = cluster.record.fingerprints[generation_name(GOSSIP_KEY, generation)]
    count = len(cluster.server_pods) + len(server.clients()) + len(cluster.record.outside_agents)
    found = [line.split() for line in server.run(_KEY_COUNTS).splitlines()]
    if found != [[wanted, *[str(count)] * 3]]:
        keys = (f"of {members} members, {have} accept and {use} use {key}" for key, members, have, use in found)
        raise OperationError(
            f"not all {count} members have the key {generation}, with the fingerprint {wanted}, as their only one: "
            f"{'; '.join(keys)}. Run the health check, which sets it: pulumi up --stack {target.stack} "
            f"--target-replace '**Job::{server.naming.health}'"
        )
    return f"All {count} members accept and use the gossip key {generation} alone, and refuse every other"
