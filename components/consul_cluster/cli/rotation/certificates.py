"""Rotate the private keys of the agents' certificates."""

import re
from collections.abc import Sequence
from dataclasses import replace

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.rotation.steps import Rotation, Step, Target, check_settings_file, rotate
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import CLIENT_TLS_PORTS, SERVER_TLS_PORTS
from consul_cluster.settings.generations import CERTIFICATE_KEYS

# Print the subject of the agent's certificate at each port. Only the handshake matters, not the answer.
_SUBJECTS = """
for port; do
    curl --verbose --silent --insecure --no-alpn --max-time 10 --output /dev/null "https://$POD_NAME:$port/" 2>&1 |
        sed -n 's/.* subject: //p'
done
"""


def certificate_steps(current: Sequence[int], confirmed: Sequence[int]) -> list[list[int]]:
    """Return the remaining value of `certificateKeys`: that of an interrupted update, or the next number. Pure.

    Raises OperationError if `current` would bring back an older key, or is not a single number.
    """
    check_settings_file(CERTIFICATE_KEYS, current, confirmed)
    if len(current) != 1:
        raise OperationError(f"{CERTIFICATE_KEYS} is {[*current]} in the settings file: set it to {[*confirmed]}")
    (generation,) = current
    return [[generation + 1]] if [*current] == [*confirmed] else [[generation]]


def rotate_certificates(target: Target, server: Server) -> str:
    """Replace the keys and certificates of all agents, or finish an interrupted update. Return the result.

    Raises OperationError if the update fails. The same command goes on from there.
    """

    def plan(current: Step, cluster: RecordedCluster) -> list[Step]:
        coming = certificate_steps(current[CERTIFICATE_KEYS], cluster.generations(CERTIFICATE_KEYS))
        return [{CERTIFICATE_KEYS: generations} for generations in coming]

    def prove(_before: RecordedCluster, cluster: RecordedCluster) -> str:
        return _proof(target, cluster, server)

    return rotate(target, Rotation([CERTIFICATE_KEYS], plan, prove))


def _proof(target: Target, cluster: RecordedCluster, server: Server) -> str:
    """Check that every port of every agent serves the new certificate, and return this as a sentence.

    Raises OperationError if a port does not.
    """
    (generation,) = cluster.generations(CERTIFICATE_KEYS)
    clients = server.clients()
    expected = re.compile(rf" key {generation}\b")
    for pods, ports in ((cluster.server_pods, SERVER_TLS_PORTS), (clients, CLIENT_TLS_PORTS)):
        for pod in pods:
            subjects = replace(server, pod=pod).run(_SUBJECTS, *map(str, ports)).splitlines()
            if len(subjects) != len(ports) or not all(map(expected.search, subjects)):
                raise OperationError(
                    f"{pod} does not serve a certificate of the generation {generation} at each of the ports {ports}. "
                    f"It has answered: {subjects}"
                )
    return (
        f"All {len(cluster.server_pods) + len(clients)} agents serve certificates with new keys, of the generation "
        f"{generation}, at all ports. The old certificates are valid until they expire. If others may know an old key, "
        f"replace the CA that signed them: consul-cluster rotate ca {target.stack}"
    )
