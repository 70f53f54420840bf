"""Cluster peering as an add-on."""

from collections.abc import Iterator
from typing import Any

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.monitoring.alert_rule import alert_rule, looked_up, pod_matchers
from consul_cluster.addons.peering import SCRIPTS
from consul_cluster.addons.peering.names import HEARTBEAT_SECONDS, PEER_WATCH
from consul_cluster.addons.peering.prepared_queries import QUERIES_FILE, queries_file
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT, COMPONENT_LABEL, MARK_TEXT, NAME_LABEL, SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.agents.additions import TEMPORARY_MOUNT
from consul_cluster.resources.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.resources.consul.acl_tokens import READ, Token
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, HTTPS_PORT, servers_url
from consul_cluster.resources.contribution import STEP_FILES_DIR, AclStep, Contribution
from consul_cluster.resources.jobs.script_job import Script, script_pod
from consul_cluster.resources.kubernetes.connections import (
    Connection,
    Peers,
    agent_pods,
    in_addresses,
    in_namespaces,
    tcp,
    with_labels,
    workload_pods,
)
from consul_cluster.resources.kubernetes.deployments import create_deployment
from consul_cluster.resources.kubernetes.lint_waivers import PROBE_WAIVER, waivers
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.state.update import Update

_NAME = "peering"


class Peering(AddOn):
    """The connections to peers, the queries for failover, and the pod that looks for silent peers."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what peers need, and the step that ends the peerings which are no longer declared."""
        if not settings.peers and not update.last.used_add_ons.has(_NAME, "PEERS"):
            return Contribution()
        return Contribution(
            used=[_NAME],
            workloads=[naming.of(PEER_WATCH)] if settings.watches_peers else [],
            connections=[*_connections(naming, settings)],
            exposes_grpc=bool(settings.peers),
            tokens=[_watch_token(settings)] if settings.watches_peers else [],
            acl_steps=[peers_step(settings)],
            alerts=[_peer_alert(naming, peer) for peer in settings.peers],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the pod that looks for silent peers."""
        if cluster.settings.watches_peers:
            _create_watch(cluster, core)


def peers_step(settings: Settings) -> AclStep:
    """Return the step of the ACL Job that ends peerings, and writes the queries."""
    environment = {
        "QUERIES": f"{STEP_FILES_DIR}/{QUERIES_FILE}",
        "ENTRY_MARK": MARK_TEXT,
        "PEERING": "off" if settings.switches_off("peering") else "on",
        "PEERS": " ".join(settings.peers),
    }
    return AclStep(_NAME, SCRIPTS / "apply_peers.sh", environment, {QUERIES_FILE: queries_file(settings)})


def _create_watch(cluster: AddOnCluster, core: HealthyCore) -> None:
    """Create the Deployment: docs/how-to/addons/peering.md, A silent peer."""
    naming, settings, acl = cluster.naming, cluster.settings, core.acl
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
        script_pod(name, cluster, core.files, script, "Always"),
        core.steps.next(),
        selector=naming.workload_labels(name),
        annotations=waivers(settings) | PROBE_WAIVER,
    )


def _watch_token(settings: Settings) -> Token:
    # An ACL rule cannot be limited to the services of a peer.
    services = 'service_prefix "" { policy = "write" }\n' if settings.peer_silence_seconds else ""
    return Token(PEER_WATCH, settings.agent_keys, f'node_prefix {READ}{services}peering = "read"\n', mounted=True)


def _connections(naming: Naming, settings: Settings) -> Iterator[Connection]:
    """Yield the connections of the servers with those of peers, and of the pod that watches."""
    servers = agent_pods(naming, SERVER)
    (any_servers,) = with_labels({NAME_LABEL: AGENT, COMPONENT_LABEL: SERVER})
    peers = settings.peers.values()
    near: Peers = [{**each, **any_servers} for each in in_namespaces(peer.namespace for peer in peers)]
    remote = near + in_addresses(dict.fromkeys(address for peer in peers for address in peer.addresses))
    # Either side may be the one that dials.
    yield remote, servers, tcp(GRPC_TLS_PORT)
    yield servers, remote, tcp(GRPC_TLS_PORT)
    if settings.watches_peers:
        yield workload_pods(naming, naming.of(PEER_WATCH)), servers, tcp(HTTPS_PORT)


def _peer_alert(naming: Naming, peer: str) -> dict[str, Any]:
    servers = pod_matchers(naming, naming.name)
    # scripts/watch_peers.sh makes these lookups. Consul's own metric is wrong: docs/adr/0042-peering.md.
    lookups = looked_up(naming, f"peer_{peer}_is_connected")
    rule = alert_rule(
        naming,
        "ConsulPeerSilent",
        f"count(consul_server_isLeader{{{servers}}} == 1) unless count({lookups})",
        minutes=2,
        severity="warning",
        summary=f"the peer {peer} is not connected, so what is known here about its instances may be wrong",
        action="Run `consul-cluster status` for both stacks. If both run, repair the peering: `consul-cluster peer`.",
        page="docs/east-west/cluster-peering",
    )
    return rule | {"labels": rule["labels"] | {"peer": peer}}
