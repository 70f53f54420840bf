"""Rotate the CA's key."""

from collections.abc import Sequence
from dataclasses import replace

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.rotation.steps import Rotation, Step, Target, rotate, steps
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, HTTPS_PORT, TLS_DIR
from consul_cluster.resources.trust.given_ca import vouches
from consul_cluster.settings.generations import CA_KEYS

# Print the CA certificates that this agent's file has, and then the exit code of a call of the agent with the CA in
# each argument. Code 60 says that the CA does not verify the certificate: https://curl.se/libcurl/c/libcurl-errors.html
_TRUST = f"""
cat {TLS_DIR}/{CA_CERTIFICATE}
for ca; do
    code=0
    printf %s "$ca" | curl --silent --max-time 10 --cacert /dev/stdin --output /dev/null \\
        https://127.0.0.1:{HTTPS_PORT}/v1/status/leader || code=$?
    echo "code $code"
done
"""


def ca_steps(current: Sequence[int], cluster: RecordedCluster) -> list[list[int]]:
    """Return the values of `caKeys` that are still to come, each for one update. Pure.

    After the last step, one more update restarts the clients, which then trust the new CA alone.
    """
    confirmed = cluster.generations(CA_KEYS)
    if [*current] == confirmed and len(confirmed) == 1 and cluster.clients_may_trust_removed_cas:
        return [confirmed]
    coming = list(steps(CA_KEYS, current, confirmed))
    return [*coming, coming[-1]]


def rotate_ca(target: Target, server: Server) -> str:
    """Rotate the CA's key, or finish an interrupted rotation; return what the agents have confirmed.

    Raises OperationError if a step fails. The same command goes on from there.
    """

    def plan(current: Step, cluster: RecordedCluster) -> list[Step]:
        return [{CA_KEYS: generations} for generations in ca_steps(current[CA_KEYS], cluster)]

    def prepare(cluster: RecordedCluster, step: Step) -> None:
        """Ask the user to update the callers before another CA signs."""
        generations = step[CA_KEYS]
        if generations[0] != cluster.generations(CA_KEYS)[0]:
            target.wait_for_others(
                f"Before CA {generations[0]} signs, all callers must trust the new output caCertificate, which has "
                "both CAs: run pulumi up in the projects that use it, and copy it to agents outside Kubernetes."
            )

    def prove(before: RecordedCluster, cluster: RecordedCluster) -> str:
        # An old CA that has signed a new one, or has its key, still verifies the agents' certificates.
        new = cluster.ca_certificates.values()
        old = [
            pem
            for name, pem in before.ca_certificates.items()
            if name not in cluster.ca_certificates and not any(vouches(pem, each) for each in new)
        ]
        return _proof(cluster, server, old)

    return rotate(target, Rotation([CA_KEYS], plan, prove, prepare))


def _proof(cluster: RecordedCluster, server: Server, old: Sequence[str]) -> str:
    """Check that all agents trust the new CA alone, and have no certificate of an `old` one. Return this as a sentence.

    Raises OperationError if an agent differs.
    """
    (new,) = cluster.ca_certificates.values()
    (generation,) = cluster.generations(CA_KEYS)
    agents = [*cluster.server_pods, *server.clients()]
    expected = " ".join([new, "code 0", *("code 60" for _ in old)])
    for pod in agents:
        found = replace(server, pod=pod).run(_TRUST, new, *old)
        if found.split() != expected.split():
            raise OperationError(
                f"{pod} does not have a certificate of CA {generation}, or does not trust this CA alone. It has "
                f"answered: {found}"
            )
    refused = "; the old CA verifies none of them" if old else ""
    return f"All {len(agents)} agents trust CA {generation} alone and have its certificates{refused}"
