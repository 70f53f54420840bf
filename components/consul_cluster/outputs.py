"""The outputs of a cluster. Other programs rely on them, so a published name never changes.

Each output is one field here: its type, its description, whether it is a secret, and how to compute its value.
docs/reference/outputs.md, docs/reference/outputs-contract.json and the plugin's schema are derived from the fields
(`make docs` writes the files).
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from functools import cached_property
from types import NoneType
from typing import Any, NamedTuple, get_args, get_origin, get_type_hints

import pulumi
from pulumi_kubernetes.core.v1 import Service
from pulumi_kubernetes.core.v1.outputs import ServiceSpec
from pydantic.alias_generators import to_camel

from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.basics.naming import Naming
from consul_cluster.engine.mocks import is_mocked
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.consul.acl_tokens import MANAGEMENT, METRICS, access_token, outside_token, service_tokens
from consul_cluster.resources.consul.agent_config import HTTPS_PORT, render
from consul_cluster.resources.consul.outside_agents import outside_config
from consul_cluster.resources.jobs.evidence import Evidence
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.network.services import coredns_block, dns_host
from consul_cluster.resources.trust.authority import AgentCertificates, Authority
from consul_cluster.resources.trust.keys import Keys
from consul_cluster.update.running_outputs import DECLARED, Candidate, RunningOutputs


@dataclass(frozen=True)
class Parts:
    """The parts of a declared cluster, from which the outputs are computed.

    `tokens` are the secret IDs of the declared ACL tokens by token name, or None without ACLs. `routed` is whether the
    declared Ingress or HTTPRoute exists, if there is one. `stanzas` are those that add-ons give to all agents.
    """

    cluster: Cluster
    keys: Keys
    authority: Authority
    certificates: AgentCertificates | None
    files: AgentFiles
    dns: Service
    tokens: pulumi.Output[dict[str, str]] | None
    evidence: Evidence
    routed: pulumi.Output[bool]
    stanzas: Mapping[str, Any]

    def server_expiry(self) -> pulumi.Output[str]:
        """Return when the servers' certificate expires, or an empty string if cert-manager renews it."""
        certificates = None if self.cluster.settings.issuer else self.certificates
        return certificates.server.expiry if certificates else pulumi.Output.from_input("")

    def token(self, name: str) -> pulumi.Output[str | None]:
        """Return a token by its name, or null without ACLs."""
        return self._tokens.apply(lambda by_name: by_name.get(name))

    def service_tokens(self) -> pulumi.Output[dict[str, str]]:
        """Return the token of each service's first entry in the setting `serviceTokens`, by the service's name."""
        # Reversed, because the last of several entries with the same key wins.
        declared = list(service_tokens(self.cluster.settings))
        return self._tokens.apply(lambda by_name: {token.service: by_name[token.name] for token in reversed(declared)})

    def access_tokens(self) -> pulumi.Output[dict[str, str]]:
        """Return the token of each entry of the setting `accessTokens`, by the entry's name."""
        names = self.cluster.settings.access_tokens
        return self._tokens.apply(lambda by_name: {name: by_name[access_token(name)] for name in names})

    def outside_agents(self) -> pulumi.Output[dict[str, str]]:
        """Return the configuration file of each agent in the setting `outsideAgents`, by the agent's name."""
        settings = self.cluster.settings

        def files(key: str, tokens: dict[str, str]) -> dict[str, str]:
            return {
                agent: render(outside_config(settings, agent, key, tokens.get(outside_token(agent)), self.stanzas))
                for agent in settings.outside_agents
            }

        return pulumi.Output.all(self.keys.primary_gossip_key, self._tokens).apply(lambda known: files(*known))

    @cached_property
    def _tokens(self) -> pulumi.Output[dict[str, str]]:
        return self.tokens if self.tokens is not None else pulumi.Output.secret({})


@dataclass(frozen=True)
class Subject:
    """What an output names: whether it runs as declared, and the name of the resource that may remove parts of it."""

    runs: Callable[[Parts], pulumi.Input[bool]] = lambda _: True
    remover: Callable[[Naming], str] = lambda _: ""


_NOTHING = Subject()
_SERVERS = Subject(lambda parts: parts.evidence.servers, lambda naming: naming.name)
_CLIENTS = Subject(lambda parts: parts.evidence.clients, lambda naming: naming.clients)
_TOKENS = Subject(lambda parts: parts.evidence.tokens, lambda naming: naming.acl)


def _public(description: str, value: Callable[[Parts], object], subject: Subject = _NOTHING) -> Mapping[str, Any]:
    return {"description": description, "secret": False, "value": value, "subject": subject}


def _secret(description: str, value: Callable[[Parts], object], subject: Subject = _NOTHING) -> Mapping[str, Any]:
    return {**_public(description, value, subject), "secret": True}


def _servers(parts: Parts) -> list[str]:
    naming, replicas = parts.cluster.naming, parts.cluster.settings.server_replicas
    return [f"{pod}.{naming.host(naming.name)}" for pod in naming.server_pods(replicas)]


def _clients(parts: Parts) -> list[str]:
    naming, settings = parts.cluster.naming, parts.cluster.settings
    return [f"{pod}.{naming.host(naming.clients)}" for pod in naming.client_pods(settings.stateful_clients)]


def _api(naming: Naming, service: str) -> str:
    return f"https://{naming.host(service)}:{HTTPS_PORT}"


def _client_api(parts: Parts) -> str:
    naming = parts.cluster.naming
    return _api(naming, naming.clients if parts.cluster.settings.client_kind == DAEMON_SET else naming.client_api)


def _dns(service: ServiceSpec) -> str:
    address = dns_host(service)
    return f"[{address}]:53" if ":" in address else f"{address}:53"


# No eq and no repr: ConsulCluster inherits from this class, and resources are compared by identity.
@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class Outputs:
    """The outputs of a cluster; some are null, depending on the settings."""

    namespace: pulumi.Output[str] = field(
        metadata=_public("The cluster's namespace.", lambda parts: parts.cluster.namespace)
    )
    datacenter: str = field(metadata=_public("The Consul datacenter.", lambda parts: parts.cluster.settings.datacenter))
    domain: str = field(
        metadata=_public("The DNS domain that Consul serves.", lambda parts: parts.cluster.settings.domain)
    )
    image: str = field(metadata=_public("The Consul image.", lambda parts: parts.cluster.settings.image, _SERVERS))
    server_hosts: list[str] = field(metadata=_public("The servers' DNS names inside Kubernetes.", _servers, _SERVERS))
    client_hosts: list[str] = field(
        metadata=_public("The clients' DNS names inside Kubernetes; none with a DaemonSet.", _clients, _CLIENTS)
    )
    https_address: str = field(
        metadata=_public(
            "The servers' API and UI, for callers that the NetworkPolicies allow: `https://consul-ui.<namespace>.svc:8501`.",
            lambda parts: _api(parts.cluster.naming, parts.cluster.naming.ui_service),
        )
    )
    client_address: str = field(
        metadata=_public(
            "A client's API, reachable from `clientNamespaces`: `https://consul-client-api.<namespace>.svc:8501`. A "
            "caller keeps its client while that is ready. With a DaemonSet it is `consul-client`, and the client on "
            "the caller's node answers.",
            _client_api,
            _CLIENTS,
        )
    )
    dns_address: pulumi.Output[str] = field(
        metadata=_public("Consul's DNS inside Kubernetes, `address:53`.", lambda parts: parts.dns.spec.apply(_dns))
    )
    coredns_block: pulumi.Output[str] = field(
        metadata=_public(
            "The server block with which CoreDNS forwards Consul's names to `dnsAddress`.",
            lambda parts: coredns_block(parts.cluster, parts.dns),
        )
    )
    ca_certificate: pulumi.Output[str] = field(
        metadata=_public(
            "The CA certificate, PEM, and those of its issuers, if any; during a CA rotation, those of both CAs.",
            lambda parts: parts.authority.chains,
        )
    )
    server_certificate_expiry: pulumi.Output[str] = field(
        metadata=_public(
            "When the servers' certificate expires, RFC 3339; empty if cert-manager renews it.", Parts.server_expiry
        )
    )
    secret_name: pulumi.Output[str] = field(
        metadata=_public(
            "The Secret with `ca.pem`, `consul.pem`, `consul-key.pem`, `gossip-encryption-key`; with `caIssuers`, "
            "`tls.crt` and `tls.key` instead of `consul.pem` and `consul-key.pem`.",
            lambda parts: parts.files.server_secret,
        )
    )
    config_map_name: pulumi.Output[str] = field(
        metadata=_public(
            "The ConfigMap with `server.json` and `client.json`.",
            lambda parts: parts.files.config.metadata.name,
            Subject(lambda parts: parts.evidence.config),
        )
    )
    gossip_key: pulumi.Output[str] = field(
        metadata=_secret("The primary gossip key, 32 bytes in base64.", lambda parts: parts.keys.primary_gossip_key)
    )
    management_token: pulumi.Output[str | None] = field(
        metadata=_secret(
            "The token that may do everything; null without ACLs.", lambda parts: parts.token(MANAGEMENT), _TOKENS
        )
    )
    metrics_token: pulumi.Output[str | None] = field(
        metadata=_secret(
            "The token that may read the agents' metrics; null without ACLs.",
            lambda parts: parts.token(METRICS),
            _TOKENS,
        )
    )
    service_tokens: pulumi.Output[dict[str, str]] = field(
        metadata=_secret(
            "The token of each service in the setting `serviceTokens`, by the service's name.",
            Parts.service_tokens,
            _TOKENS,
        )
    )
    access_tokens: pulumi.Output[dict[str, str]] = field(
        metadata=_secret(
            "The token of each entry of the setting `accessTokens`, by its name.", Parts.access_tokens, _TOKENS
        )
    )
    outside_agents: pulumi.Output[dict[str, str]] = field(
        metadata=_secret(
            "The configuration file of each agent in the setting `outsideAgents`, by the agent's name.",
            Parts.outside_agents,
            _TOKENS,
        )
    )
    snapshot_password: pulumi.Output[str] = field(
        metadata=_secret(
            "The password of the scheduled snapshots, for restic. Keep a copy outside the stack.",
            lambda parts: parts.keys.snapshot[parts.cluster.settings.snapshot_key],
        )
    )
    ui_url: str | None = field(
        metadata=_public(
            "The URL of the UI through the Ingress or the HTTPRoute; null without these, so always in production.",
            lambda parts: parts.cluster.settings.ui_url,
            Subject(lambda parts: parts.routed),
        )
    )

    def outputs(self) -> dict[str, pulumi.Input[object]]:
        """Return the outputs by their names in the stack, in camelCase."""
        return {to_camel(each.name): getattr(self, each.name) for each in fields(Outputs)}


def output_values(parts: Parts) -> dict[str, Any]:
    """Return the outputs of a declared cluster by the names of their fields."""
    return {each.name: each.metadata["value"](parts) for each in fields(Outputs)}


def running_values(parts: Parts, declared: Mapping[str, Any], running: RunningOutputs) -> dict[str, Any]:
    """Return the outputs that describe what runs, by the names of their fields."""
    # Mocks run nothing, and `consul-cluster adopt` has found the cluster running.
    if is_mocked() or parts.cluster.update.adopts:
        return {**declared}
    values: dict[str, Any] = {}
    for each, spec in zip(fields(Outputs), output_specs(), strict=True):
        subject: Subject = each.metadata["subject"]
        runs, remover = subject.runs(parts), subject.remover(parts.cluster.naming)
        absent = None if spec.nullable else _EMPTY.get(spec.type, DECLARED)
        # The last value may contain the last value of a secret setting.
        secret = spec.secret or bool(parts.cluster.settings.secrets or parts.cluster.update.last.secret_keys)
        candidate = Candidate(spec.name, pulumi.Output.from_input(declared[each.name]), runs, remover, absent, secret)
        values[each.name] = running.value(candidate)
    return values


OUTPUT_ATTRIBUTES = [each.name for each in fields(Outputs) if get_origin(each.type) is pulumi.Output]
"""The attributes that have the type Output."""


class OutputSpec(NamedTuple):
    """The declaration of an output, on which other programs rely."""

    name: str
    type: str
    """`string`, `list of strings` or `map of strings`."""
    nullable: bool
    secret: bool
    description: str


_TYPES: dict[object, str] = {str: "string", list[str]: "list of strings", dict[str, str]: "map of strings"}
_EMPTY: dict[str, object] = {_TYPES[list[str]]: [], _TYPES[dict[str, str]]: {}}


def output_specs() -> list[OutputSpec]:
    """Return the declaration of each output, in the order of the fields."""
    hints = get_type_hints(Outputs)
    return [
        OutputSpec(to_camel(each.name), *_type(hints[each.name]), each.metadata["secret"], each.metadata["description"])
        for each in fields(Outputs)
    ]


def _type(hint: Any) -> tuple[str, bool]:
    """Return the output type for a type hint such as `Output[str | None]`, and whether the value may be None."""
    if get_origin(hint) is pulumi.Output:
        (hint,) = get_args(hint)
    nullable = NoneType in get_args(hint)
    if nullable:
        (hint,) = [each for each in get_args(hint) if each is not NoneType]
    return _TYPES[hint], nullable
