"""The types of the arguments of `Settings`. Do not edit: `make docs` writes this file.

Inside a value, a key may be in camel case, as in docs/reference/settings.md, or in snake case.
"""

# fmt: off

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, Required, TypedDict

from pulumi import Input


class AccessTokenArgsDict(TypedDict, total=False):
    """What a token may do, for all names or by prefix, and the ServiceAccounts that may log in for such a token."""

    keys: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    services: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    nodes: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    sessions: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    agent: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    queries: Input[Literal["read", "write", "deny"] | Mapping[str, Input[Literal["read", "write", "deny"]]]]
    logins: Input[Sequence[Input[str]]]


class ApiGatewayArgsDict(TypedDict, total=False):
    """The ports of an API gateway, its Service, and the HTTP proxies in front of it."""

    listeners: Required[Input[Sequence[Input[GatewayListenerArgsDict]]]]
    serviceType: Input[Literal["ClusterIP", "NodePort", "LoadBalancer"]]
    service_type: Input[Literal["ClusterIP", "NodePort", "LoadBalancer"]]
    externalTrafficPolicy: Input[Literal["Cluster", "Local"]]
    external_traffic_policy: Input[Literal["Cluster", "Local"]]
    trustedProxies: Input[Sequence[Input[str]]]
    trusted_proxies: Input[Sequence[Input[str]]]


class ExtraMetadataArgsDict(TypedDict, total=False):
    """Labels and annotations by the kind of object."""

    pods: Input[ObjectMetadataArgsDict]
    services: Input[ObjectMetadataArgsDict]
    serviceAccounts: Input[ObjectMetadataArgsDict]
    service_accounts: Input[ObjectMetadataArgsDict]


class ExtraVolumeArgsDict(TypedDict, total=False):
    """A directory with the files of a Secret or of a ConfigMap."""

    mountPath: Input[str]
    mount_path: Input[str]
    secret: Input[str]
    configMap: Input[str]
    config_map: Input[str]


class GatewayListenerArgsDict(TypedDict, total=False):
    """A port of an API gateway: with `routes` for HTTP, or with a `service` for TCP."""

    port: Required[Input[int]]
    routes: Input[Sequence[Input[GatewayRouteArgsDict]]]
    service: Input[str]
    tlsSecret: Input[str]
    tls_secret: Input[str]


class GatewayPodsArgsDict(TypedDict, total=False):
    """The number and the size of a gateway's pods, and how slowly a rollout replaces them."""

    replicas: Input[int]
    autoscaled: Input[bool]
    resources: Input[ResourcesArgsDict]
    minReadySeconds: Input[int]
    min_ready_seconds: Input[int]
    drainSeconds: Input[int]
    drain_seconds: Input[int]


class GatewayRouteArgsDict(TypedDict, total=False):
    """The service that gets the HTTP requests for a host whose path begins with `path`."""

    service: Required[Input[str]]
    host: Input[str]
    path: Input[str]
    timeoutSeconds: Input[int]
    timeout_seconds: Input[int]


class LinkedServiceArgsDict(TypedDict, total=False):
    """How the terminating gateway connects to a service: with TLS if it has its certificate's name and CA."""

    serverName: Input[str]
    server_name: Input[str]
    caSecret: Input[str]
    ca_secret: Input[str]


class MetricsSinksArgsDict(TypedDict, total=False):
    """Servers that receive the agents' metrics, by protocol: each a host and a port, such as `statsd.metrics:8125`."""

    statsd: Input[str]
    dogstatsd: Input[str]
    statsite: Input[str]


class ObjectMetadataArgsDict(TypedDict, total=False):
    """Labels and annotations for the objects of a kind."""

    labels: Input[Mapping[str, Input[str]]]
    annotations: Input[Mapping[str, Input[str]]]


class PeerArgsDict(TypedDict, total=False):
    """Another Consul cluster: where it is, and the services that it gets from this one."""

    namespace: Input[str]
    addresses: Input[Sequence[Input[str]]]
    exports: Input[Sequence[Input[str]]]


class ResourceAmountsArgsDict(TypedDict, total=False):
    """Amounts of CPU, memory and node-local disk, as Kubernetes quantities; None is an amount that is not set."""

    cpu: Input[str | float]
    memory: Input[str]
    ephemeralStorage: Input[str]
    ephemeral_storage: Input[str]


class ResourcesArgsDict(TypedDict, total=False):
    """A container's resource requests and limits."""

    requests: Input[ResourceAmountsArgsDict]
    limits: Input[ResourceAmountsArgsDict]


class SidecarArgsDict(TypedDict, total=False):
    """A container that runs beside an agent."""

    name: Required[Input[str]]
    image: Required[Input[str]]
    command: Input[Sequence[Input[str]]]
    args: Input[Sequence[Input[str]]]
    environment: Input[Mapping[str, Input[str]]]
    resources: Input[ResourcesArgsDict]


class TolerationArgsDict(TypedDict, total=False):
    """A Kubernetes toleration: a node taint that a pod tolerates."""

    key: Input[str]
    operator: Input[Literal["Exists", "Equal"]]
    value: Input[str]
    effect: Input[Literal["NoSchedule", "PreferNoSchedule", "NoExecute"]]
    tolerationSeconds: Input[int]
    toleration_seconds: Input[int]


class VaultCaArgsDict(TypedDict, total=False):
    """How the servers log in to Vault, and the two PKI secrets engines that they use."""

    address: Input[str]
    role: Input[str]
    rootPkiPath: Input[str]
    root_pki_path: Input[str]
    intermediatePkiPath: Input[str]
    intermediate_pki_path: Input[str]
    authPath: Input[str]
    auth_path: Input[str]
    caCertificate: Input[str]
    ca_certificate: Input[str]
    enabled: Input[bool]


class SettingsArgsDict(TypedDict, total=False):
    """The arguments of `Settings`."""

    environment: Input[Literal["development", "production"]] | None
    namespace: Input[str] | None
    create_namespace: Input[bool] | None
    lock_enabled: Input[bool] | None
    datacenter: Input[str] | None
    domain: Input[str] | None
    cluster_domain: Input[str] | None
    image: Input[str] | None
    server_replicas: Input[int] | None
    server_resources: Input[ResourcesArgsDict] | None
    storage_size: Input[str] | None
    storage_class: Input[str] | None
    storage_nodes: Input[Sequence[Input[str]]] | None
    storage_path: Input[str] | None
    allow_degraded: Input[bool] | None
    client_replicas: Input[int] | None
    client_kind: Input[Literal["StatefulSet", "DaemonSet"]] | None
    client_max_unavailable: Input[str | float] | None
    client_min_ready_seconds: Input[int] | None
    client_resources: Input[ResourcesArgsDict] | None
    ca_validity_hours: Input[int] | None
    certificate_validity_hours: Input[int] | None
    certificate_renewal_hours: Input[int] | None
    server_dns_names: Input[Sequence[Input[str]]] | None
    ca_keys: Input[Sequence[Input[int]]] | None
    ca_certificates: Input[Mapping[str, Input[str]]] | None
    ca_private_keys: Input[Mapping[str, Input[str]]] | None
    ca_issuers: Input[Mapping[str, Input[str]]] | None
    certificate_keys: Input[Sequence[Input[int]]] | None
    gossip_keys: Input[Sequence[Input[int]]] | None
    management_keys: Input[Sequence[Input[int]]] | None
    agent_keys: Input[Sequence[Input[int]]] | None
    metrics_keys: Input[Sequence[Input[int]]] | None
    service_keys: Input[Sequence[Input[int]]] | None
    snapshot_key: Input[int] | None
    acl_enabled: Input[bool] | None
    client_namespaces: Input[Sequence[Input[str]]] | None
    service_tokens: Input[Sequence[Input[str]]] | None
    service_logins: Input[Sequence[Input[str]]] | None
    access_tokens: Input[Mapping[str, Input[AccessTokenArgsDict]]] | None
    dns_addresses: Input[Sequence[Input[str]]] | None
    node_addresses: Input[Sequence[Input[str]]] | None
    check_addresses: Input[Sequence[Input[str]]] | None
    server_addresses: Input[Sequence[Input[str]]] | None
    outside_agents: Input[Mapping[str, Input[str]]] | None
    ingress_enabled: Input[bool] | None
    ingress_host: Input[str] | None
    ingress_port: Input[int] | None
    ingress_class: Input[str] | None
    ingress_annotations: Input[Mapping[str, Input[str]]] | None
    ingress_namespace: Input[str] | None
    ingress_tls_secret: Input[str] | None
    ingress_await: Input[bool] | None
    ui_gateway: Input[str] | None
    ui_service_type: Input[Literal["ClusterIP", "NodePort", "LoadBalancer"]] | None
    priority: Input[int] | None
    priority_class: Input[str] | None
    zone_spread: Input[Literal["preferred", "required"]] | None
    node_selector: Input[Mapping[str, Input[str]]] | None
    tolerations: Input[Sequence[Input[TolerationArgsDict]]] | None
    openshift: Input[bool] | None
    image_pull_secrets: Input[Sequence[Input[str]]] | None
    extra_metadata: Input[ExtraMetadataArgsDict] | None
    service_metadata: Input[Mapping[str, Input[ObjectMetadataArgsDict]]] | None
    extra_environment: Input[Mapping[str, Input[str]]] | None
    extra_volumes: Input[Sequence[Input[ExtraVolumeArgsDict]]] | None
    sidecars: Input[Sequence[Input[SidecarArgsDict]]] | None
    raft_multiplier: Input[int] | None
    log_level: Input[Literal["trace", "debug", "info", "warn", "error"]] | None
    log_json: Input[bool] | None
    recursors: Input[Sequence[Input[str]]] | None
    metrics_sinks: Input[MetricsSinksArgsDict] | None
    ui_metrics_url: Input[str] | None
    max_value_size: Input[str] | None
    server_config: Input[Mapping[str, Any]] | None
    client_config: Input[Mapping[str, Any]] | None
    register_pods: Input[bool] | None
    registration_resources: Input[ResourcesArgsDict] | None
    register_services: Input[bool] | None
    validate_services: Input[bool] | None
    service_namespace_suffix: Input[bool] | None
    external_services: Input[Mapping[str, Input[Sequence[Input[str]]]]] | None
    chart_namespace: Input[str] | None
    mesh_namespaces: Input[Sequence[Input[str]]] | None
    allow_open_mesh: Input[bool] | None
    connect_native_api: Input[Literal["auto", "closed", "open"]] | None
    envoy_image: Input[str] | None
    envoy_resources: Input[ResourcesArgsDict] | None
    envoy_reconnect_seconds: Input[int] | None
    intentions: Input[Mapping[str, Input[Sequence[Input[str]]]]] | None
    config_entries: Input[Sequence[Input[Mapping[str, Any]]]] | None
    mesh_access_logs: Input[bool] | None
    monitoring: Input[Literal["none", "annotations", "operator"]] | None
    monitoring_namespace: Input[str] | None
    team_rules: Input[bool] | None
    sync_image: Input[str] | None
    peers: Input[Mapping[str, Input[PeerArgsDict]]] | None
    failover: Input[Mapping[str, Input[Sequence[Input[str]]]]] | None
    peer_silence_seconds: Input[int] | None
    api_gateways: Input[Mapping[str, Input[ApiGatewayArgsDict]]] | None
    terminating_gateway: Input[Mapping[str, Input[LinkedServiceArgsDict]]] | None
    mesh_gateway_address: Input[str] | None
    gateway_pods: Input[Mapping[str, Input[GatewayPodsArgsDict]]] | None
    cluster_dns: Input[Literal["none", "coredns", "coredns-custom", "manual"]] | None
    snapshot_schedule: Input[str] | None
    snapshot_test_schedule: Input[str] | None
    snapshot_max_age_hours: Input[int] | None
    snapshots_kept: Input[int] | None
    snapshot_claim: Input[str] | None
    snapshot_url: Input[str] | None
    snapshot_credentials: Input[str] | None
    snapshot_image: Input[str] | None
    vault_ca: Input[VaultCaArgsDict] | None
