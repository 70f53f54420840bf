"""The health check: `pulumi up` succeeds only if this Job succeeds."""

from collections.abc import Mapping
from dataclasses import dataclass

import pulumi
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import ConfigMap

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.identity import HEALTH
from consul_cluster.resources.agents.mounts import (
    GOSSIP_MOUNT,
    gossip_volume,
    token_environment,
    token_mounts,
    token_volumes,
)
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.stateful_sets import rollout_minutes
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.acl_tokens import GENERATION_META
from consul_cluster.resources.consul.agent_config import (
    CLIENT_TLS_PORTS,
    HTTPS_PORT,
    KEYRING,
    RELOAD_MINUTES,
    SERVER_TLS_PORTS,
)
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.jobs.script_job import JOB_MINUTES, Script, create_job, run_of
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.immutable import create_config_map
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.resources.trust.authority import AgentCertificates
from consul_cluster.resources.trust.keys import Keys
from consul_cluster.resources.trust.subject import organizational_unit
from consul_cluster.settings import CoreSettings

# Autopilot checks every 10 s, and lets a new server vote after 10 s of stable health (server_stabilization_time). A
# client whose old pod could not leave is a member again about a minute later (agents/README.md, Restart).
_TIMEOUT_SECONDS = 120


@dataclass(frozen=True)
class Expected:
    """The health check's variables, and a ConfigMap that Kubernetes creates when they change.

    The agents must depend on `start`: by its age, the check tells the pods of this change from older ones.
    """

    environment: Mapping[str, pulumi.Input[str]]
    start: ConfigMap


def expect(
    cluster: Cluster,
    certificates: AgentCertificates | None,
    keys: Keys,
    acl: Acl | None,
    preflight: Job,
    revision: pulumi.Output[str],
    opts: pulumi.ResourceOptions,
) -> Expected:
    """Return what the health check expects. `certificates` are those that this program signs.

    A new certificate or key, a run of the pre-flight check, or a changed `revision`, the hash of the agents' specs,
    runs the check again.
    """
    naming, settings = cluster.naming, cluster.settings
    environment: dict[str, pulumi.Input[str]] = {
        # A variable has at most 128 KiB (MAX_ARG_STRLEN in Linux), too little for the names of 5000 clients.
        "CLIENTS": str(settings.stateful_clients),
        # The provider drops an empty value only if it knows all others, so a saved plan would not match the update.
        **({"OUTSIDE_AGENTS": " ".join(settings.outside_agents)} if settings.outside_agents else {}),
        "SERVERS": " ".join(naming.server_pods(settings.server_replicas)),
        "REVISION": revision,
        # An update that takes back an interrupted change of keys has the fingerprints of the last successful check.
        "PREFLIGHT": run_of(preflight),
        "GOSSIP_FINGERPRINTS": keys.gossip_fingerprints,
        "KEYRING": KEYRING,
        **_certificate_environment(settings, certificates),
        "SERVER_SERVICE": naming.host(naming.name),
        "SERVER_PORTS": " ".join(map(str, SERVER_TLS_PORTS)),
        "CLIENT_SERVICE": naming.host(naming.clients),
        "CLIENT_PORTS": " ".join(map(str, CLIENT_TLS_PORTS)),
        "RELOAD_TIMEOUT": str(RELOAD_MINUTES * 60),
        "HTTPS_PORT": str(HTTPS_PORT),
        "GENERATION_META": GENERATION_META,
        "TOKEN_GENERATION": str(settings.agent_keys[0]),
        "ROLLOUT_SECONDS": str(rollout_minutes(settings) * 60),
        **token_environment(acl),
    }
    change = pulumi.Output.json_dumps(environment, sort_keys=True).apply(fingerprint)
    return Expected(environment, create_config_map(naming.health, cluster, {"change": change}, opts))


def create_health_check(
    cluster: Cluster, files: AgentFiles, acl: Acl | None, expected: Expected, opts: pulumi.ResourceOptions
) -> Job:
    """Create a Job that fails unless the running cluster matches the declaration. It must depend on the agents.

    The declared agents must be alive. Other members may only be clients of this cluster and `outsideAgents`. One server
    must lead, all servers must vote, and every agent must serve its current certificate and use its current token. Then
    the Job changes the agents' gossip keys, if they are not those declared. No agent that this change has started may
    have crashed.

    The Job also makes removed clients leave the cluster.
    """
    started = expected.start.metadata.apply(lambda metadata: metadata.creation_timestamp or "")
    if not cluster.update.adopts:
        # The preview of a new object has another time than the update. `consul-cluster adopt` needs known inputs.
        started = pulumi.Output.all(started, expected.start.id).apply(lambda known: known[0])
    script = Script(
        shell(SCRIPTS / "check_health.sh"),
        {**expected.environment, "CHANGE_STARTED": started},
        _TIMEOUT_SECONDS,
        minutes=JOB_MINUTES + 4 * RELOAD_MINUTES,
        volumes=[gossip_volume(files.gossip_secret), *token_volumes(acl, HEALTH)],
        mounts=[GOSSIP_MOUNT, *token_mounts(acl)],
    )
    return create_job(cluster.naming.health, cluster, files, script, opts)


def _certificate_environment(
    settings: CoreSettings, certificates: AgentCertificates | None
) -> dict[str, pulumi.Input[str]]:
    """Return the environment variables by which the health check recognizes the agents' current certificates.

    cert-manager renews certificates at any time, so their validity is unknown here. Their organizational unit is known.
    """
    if settings.issuer or certificates is None:
        return {"CERTIFICATE_UNIT": organizational_unit(settings)}
    return {
        "SERVER_VALIDITY": certificates.server.validity,
        "CLIENT_VALIDITY": certificates.client.validity,
    }
