"""The pod that looks for silent peers: docs/how-to/addons/peering.md, A silent peer."""

import pulumi

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.peering import SCRIPTS
from consul_cluster.addons.peering.names import HEARTBEAT_SECONDS, PEER_WATCH
from consul_cluster.resources.agents.additions import TEMPORARY_MOUNT
from consul_cluster.resources.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.agent_config import servers_url
from consul_cluster.resources.jobs.script_job import Script, script_pod
from consul_cluster.resources.kubernetes.deployments import create_deployment
from consul_cluster.resources.kubernetes.lint_waivers import PROBE_WAIVER, waivers
from consul_cluster.resources.kubernetes.scripts import shell


def create_peer_watch(cluster: AddOnCluster, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create the Deployment, if the settings ask for it."""
    naming, settings = cluster.naming, cluster.settings
    if not settings.watches_peers:
        return
    environment = {
        "CONSUL_HTTP_ADDR": servers_url(naming),
        "PEERS": " ".join(settings.peers),
        "HEARTBEAT_SECONDS": str(HEARTBEAT_SECONDS),
        "WORK": TEMPORARY_MOUNT["mount_path"],
        **token_environment(acl),
    }
    script = Script(
        shell(SCRIPTS / "watch_peers.sh"),
        environment,
        settings.peer_silence_seconds,
        volumes=[*token_volumes(acl, PEER_WATCH), {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}}],
        mounts=[*token_mounts(acl), TEMPORARY_MOUNT],
    )
    name = naming.of(PEER_WATCH)
    create_deployment(
        name,
        cluster.metadata(name),
        script_pod(name, cluster, files, script, "Always"),
        opts,
        selector=naming.workload_labels(name),
        annotations=waivers(settings) | PROBE_WAIVER,
    )
