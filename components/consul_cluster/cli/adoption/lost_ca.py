"""Replace a CA whose private key was only in the lost state."""

import json

from consul_cluster.basics.identity import selector
from consul_cluster.basics.polling import poll
from consul_cluster.cli.adoption.live_values import files
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.rotation.steps import Target
from consul_cluster.cli.server import CA_CERTIFICATES, Server
from consul_cluster.cli.terminal import OperationError, run
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, RELOAD_MINUTES
from consul_cluster.settings.generations import CA_KEYS

_END = "-----END CERTIFICATE-----\n"


def declare_new_ca(target: Target, cluster: RecordedCluster) -> list[int]:
    """Declare a new CA if the private key of the current one is lost; return `caKeys`.

    If the settings have the certificate of the current CA, they also have its key or its issuer, or an interrupted
    adoption has already declared a new CA.
    """
    declared = cluster.declared_generations[CA_KEYS]
    signer = "".join(_trusted(Server(cluster.naming), cluster.naming.name).partition(_END)[:2])
    if signer in cluster.ca_certificates.values():
        return declared
    project, current, new = target.project, declared[0], [max(declared) + 1, declared[0]]
    print(f"The private key of CA {current} is lost. {project}:{CA_KEYS} is now {new}: a new CA will sign", flush=True)
    # In one command, because one of them without the other would be invalid.
    values = [f'{project}:caCertificates["{current}"]={signer}', f"{project}:{CA_KEYS}={json.dumps(new)}"]
    run(target.pulumi("config", "set-all", "--path", *(f"--plaintext={value}" for value in values)))
    return new


def trust_new_ca(cluster: RecordedCluster) -> None:
    """Make all agents trust the CAs that the new state has, so that `pulumi up` can change their certificates.

    Raises OperationError if an agent does not read the new file in time.
    """
    naming, server = cluster.naming, Server(cluster.naming)

    def missing(trusted: str) -> str:
        return "".join(pem for pem in cluster.ca_certificates.values() if pem not in trusted)

    for secret in (naming.name, naming.clients):
        trusted = _trusted(server, secret)
        if added := missing(trusted):
            # CA certificates are not secret, so they may be in an argument.
            patch = {"stringData": {CA_CERTIFICATE: trusted + added}}
            server.kubectl("patch", "secret", secret, "--type=merge", f"--patch={json.dumps(patch)}")
    running = ["--field-selector=status.phase=Running", "--output=jsonpath={.items[*].metadata.name}"]
    for pod in server.kubectl("get", "pods", selector(naming.labels()), *running).split():
        agent = Server(naming, pod)
        if all(missing(agent.run(CA_CERTIFICATES)) for _ in poll(RELOAD_MINUTES * 60)):
            raise OperationError(
                f"{pod} does not have the new CA certificate after {RELOAD_MINUTES} min: look at its node, and run "
                "the command again"
            )
        agent.run("consul reload")


def _trusted(server: Server, secret: str) -> str:
    """Return the CA certificates in a Secret, PEM, one after the other; the first one signs."""
    return files(json.loads(server.kubectl("get", "secret", secret, "--output=json")))[CA_CERTIFICATE]
