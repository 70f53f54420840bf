"""The Secrets and ConfigMaps that the agents read.

Most are immutable and have generated names, so a change restarts only the pods that mount the object. The others have
fixed names, and a change restarts no pod: the Secrets with certificates, which agents reload, the Secret with the
gossip keys, which the health check changes in running agents, and the ConfigMaps that agents read when they start.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pulumi
from pulumi_kubernetes.core.v1 import ConfigMap, Secret, Service

from consul_cluster.engine.order import known_after
from consul_cluster.resources.consul import agent_config
from consul_cluster.resources.consul.merged_config import agent_configs
from consul_cluster.resources.contribution import Contribution
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.filled_secret import fill_secret
from consul_cluster.resources.kubernetes.immutable import create_config_map
from consul_cluster.resources.kubernetes.scripts import read_program
from consul_cluster.resources.network.services import Services
from consul_cluster.resources.trust import cert_manager
from consul_cluster.resources.trust.authority import AgentCertificates, Authority
from consul_cluster.resources.trust.keys import Keys
from consul_cluster.settings import CoreSettings


@dataclass(frozen=True)
class AgentFiles:
    """The objects whose keys become files in the agents' pods.

    `server_secret` and `client_secret` are the names of the Secrets with the certificates, which `fill_secrets` fills.
    `server_files` and `client_files` map file names in the pods to keys in these Secrets, for the certificate and its
    private key. `gossip_secret` is the name of the Secret with the gossip keys, which `create_start_files` creates.
    `config` is the ConfigMap with the agents' configuration: at first a copy for the pre-flight check, then that of
    `create_agent_config`. `config_files` are its files.
    """

    server_secret: pulumi.Output[str]
    client_secret: pulumi.Output[str]
    server_files: Mapping[str, str]
    client_files: Mapping[str, str]
    gossip_secret: str
    config: ConfigMap
    config_files: dict[str, str]


def create_certificate_secrets(cluster: Cluster, opts: pulumi.ResourceOptions) -> list[Secret]:
    """Create the Secrets for the certificates of the servers and of the clients, still empty."""
    names = (cluster.naming.name, cluster.naming.clients)
    return [Secret(name, metadata=cluster.metadata(name), opts=opts) for name in names]


def create_agent_files(
    cluster: Cluster, added: Contribution, secrets: Sequence[Secret], opts: pulumi.ResourceOptions
) -> AgentFiles:
    """Create a copy of the configuration for the pre-flight check. `secrets` are those for the certificates."""
    naming, settings = cluster.naming, cluster.settings
    server_secret, client_secret = (secret.metadata.name for secret in secrets)
    configs = agent_configs(naming, settings, added.agent_config, added.server_defaults)
    if added.clients_use_own_certificate:
        configs[agent_config.CLIENT_FILE] = agent_config.without_auto_encrypt(configs[agent_config.CLIENT_FILE])
    config_files = {file: agent_config.render(config) for file, config in configs.items()}
    return AgentFiles(
        server_secret,
        client_secret,
        _certificate_files(settings, agent_config.SERVER_CERTIFICATE, agent_config.SERVER_PRIVATE_KEY),
        _certificate_files(settings, agent_config.CLIENT_CERTIFICATE, agent_config.CLIENT_PRIVATE_KEY),
        naming.gossip,
        create_config_map(naming.preflight, cluster, config_files, opts),
        config_files,
    )


def create_agent_config(
    cluster: Cluster, files: AgentFiles, after: Sequence[pulumi.CustomResource], opts: pulumi.ResourceOptions
) -> AgentFiles:
    """Create the ConfigMap that the agents mount, after the resources `after`; return the files with it.

    If it changed before a check that fails, taking the change back would give it another name, and restart all agents.
    """
    data = known_after(after, pulumi.Output.from_input(files.config_files))
    return replace(files, config=create_config_map(cluster.naming.name, cluster, data, opts))


def _certificate_files(settings: CoreSettings, certificate: str, private_key: str) -> dict[str, str]:
    """Return a map from the names of the two files in the pods to their keys in the Secret.

    cert-manager always writes the keys `tls.crt` and `tls.key`.
    """
    if settings.issuer:
        return {certificate: cert_manager.CERTIFICATE, private_key: cert_manager.PRIVATE_KEY}
    return {certificate: certificate, private_key: private_key}


def fill_secrets(
    cluster: Cluster,
    files: AgentFiles,
    authority: Authority,
    certificates: AgentCertificates | None,
    keys: Keys,
    opts: pulumi.ResourceOptions,
) -> list[pulumi.CustomResource]:
    """Fill the Secrets with the certificates. Pods and Jobs must depend on the result.

    With an issuer, cert-manager adds the agents' certificates to the Secrets. The Secrets also keep `certificates`,
    those that this program signs, for the pods that have not restarted yet.
    """
    server = {agent_config.GOSSIP_KEY: keys.primary_gossip_key, agent_config.CA_CERTIFICATE: authority.certificates}
    client = {agent_config.CA_CERTIFICATE: authority.certificates}
    if certificates:
        server[agent_config.SERVER_CERTIFICATE] = certificates.server.pem
        server[agent_config.SERVER_PRIVATE_KEY] = certificates.server.private_key
        client[agent_config.CLIENT_CERTIFICATE] = certificates.client.pem
        client[agent_config.CLIENT_PRIVATE_KEY] = certificates.client.private_key
    naming = cluster.naming
    patches = [
        fill_secret(naming.name, cluster, files.server_secret, server, opts),
        fill_secret(naming.clients, cluster, files.client_secret, client, opts),
    ]
    # An agent reads the CA certificates together with its own certificate, so they must be in the Secret first.
    after_patches = pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(depends_on=[*patches]))
    return [
        *patches,
        *cert_manager.create_certificates(cluster, files.server_secret, files.client_secret, after_patches),
    ]


def create_start_files(
    cluster: Cluster, services: Services, keys: Keys, hooks: Mapping[str, Path], opts: pulumi.ResourceOptions
) -> list[pulumi.Resource]:
    """Create the objects that agents read when they start or stop: gossip keys, addresses, number of servers, `hooks`.

    They have fixed names: the pod templates then stay the same when the keys or the number of agents change, so no
    agent restarts. `opts` must make them depend on the pre-flight check: before it, a server that is to go still needs
    its address, and the members may lack the new primary key, so a new pod could not join.
    """
    naming = cluster.naming
    bootstrap = agent_config.render(agent_config.bootstrap_config(cluster.settings))
    data: dict[str, dict[str, pulumi.Input[str]]] = {
        naming.bootstrap: {agent_config.BOOTSTRAP_FILE: bootstrap},
        naming.addresses: {
            f"{name}.json": _address_file(service.spec.cluster_ip) for name, service in services.by_server.items()
        },
    }
    if cluster.settings.stable_clients:
        data[naming.client_addresses] = {
            f"{name}.json": _client_file(name, services.by_client.get(name))
            for name in naming.client_pods(cluster.settings.client_replicas)
        }
    if hooks:
        data[naming.hooks] = {name: read_program(program) for name, program in hooks.items()}
    if services.load_balanced:
        # Pulumi deletes it after the rolling update in which the servers stop using it.
        data[naming.load_balanced_addresses] = {
            f"{name}.json": _address_file(service.spec.load_balancer_ip)
            for name, service in services.load_balanced.items()
        }
    gossip = Secret(naming.gossip, metadata=cluster.metadata(naming.gossip), opts=opts)
    return [
        *(ConfigMap(name, metadata=cluster.metadata(name), data=files, opts=opts) for name, files in data.items()),
        fill_secret(naming.gossip, cluster, gossip.metadata.name, {agent_config.KEYRING_FILE: keys.keyring}, opts),
    ]


def mark_formed(cluster: Cluster, opts: pulumi.ResourceOptions) -> None:
    """Create the ConfigMap that makes servers without data wait for a leader.

    `opts` must make it depend on the mark of a healthy cluster.
    """
    data = {agent_config.FORMED_FILE: "A server without data waits for a leader.\n"}
    ConfigMap(cluster.naming.formed, metadata=cluster.metadata(cluster.naming.formed), data=data, opts=opts)


def _address_file(address: pulumi.Output[str]) -> pulumi.Output[str]:
    """Return the file that makes a server advertise an address, IPv4 or IPv6."""
    return address.apply(lambda known: agent_config.render(agent_config.address_config(known)))


def _client_file(client: str, service: Service | None) -> pulumi.Input[str]:
    """Return the file with a client's address and ID. A client without a Service advertises its pod's address."""
    if service is None:
        return agent_config.render({})
    address: pulumi.Output[str] = service.spec.cluster_ip
    return address.apply(lambda known: agent_config.render(agent_config.stable_client_config(client, known)))
