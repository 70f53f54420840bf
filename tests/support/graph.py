"""Declare the component with mock providers, and record the inputs of its resources. For unit tests only."""

import asyncio
import copy
import json
from collections.abc import Mapping
from functools import cache
from typing import Any

import pulumi
from pulumi.runtime.proto.callback_pb2 import Callback

from consul_cluster import ConsulCluster
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import address_config, render
from consul_cluster.state.migrations import read_record
from consul_cluster.state.record import Record

# Outputs that the mock providers compute. All other outputs are the inputs.
PASSWORD = "p" * 64

CA_EXPIRY = "2036-01-01T00:00:00.987654321Z"
COMPUTED: dict[str, dict[str, Any]] = {
    "random:index/randomPassword:RandomPassword": {"result": PASSWORD},
    "random:index/randomId:RandomId": {"hex": "0a1b2c3d"},
    "tls:index/privateKey:PrivateKey": {"privateKeyPem": "PRIVATE KEY", "publicKeyPem": "PUBLIC KEY"},
    "tls:index/selfSignedCert:SelfSignedCert": {"certPem": "CA CERTIFICATE", "validityEndTime": CA_EXPIRY},
    "tls:index/certRequest:CertRequest": {"certRequestPem": "REQUEST"},
    "tls:index/locallySignedCert:LocallySignedCert": {
        "certPem": "SERVER CERTIFICATE",
        "validityStartTime": "2026-01-01T00:00:00Z",
        "validityEndTime": "2027-01-01T00:00:00Z",
    },
    "kubernetes:cert-manager.io/v1:CertificateRequest": {"status": {"certificate": "VFJJQUw="}},
}

Inputs = dict[str, Any]


class Recorder(pulumi.runtime.Mocks):
    """Records the inputs of each resource as `Kind name`, and names the objects that Pulumi would name."""

    def __init__(self, state: Mapping[str, Any]) -> None:
        self.state = state
        self.inputs: dict[str, Inputs] = {}
        self.outputs: dict[str, Any] = {}
        self.identities: set[tuple[str, str]] = set()
        """The URN of each resource's parent, and the URN of the resource."""
        self.protected: set[str] = set()
        """The resources with Pulumi's option `protect`, as `Kind name`."""
        self.dependencies: dict[str, set[str]] = {}
        """The resources on which each resource depends in the stack's state, as `Kind name`."""

    def new_resource(self, args: pulumi.runtime.MockResourceArgs) -> tuple[str | None, dict[Any, Any]]:
        kind = args.typ.rpartition(":")[2]
        inputs = args.inputs
        self.inputs[f"{kind} {args.name}"] = inputs
        outputs = inputs | COMPUTED.get(args.typ, {})
        if args.typ.startswith("kubernetes:"):
            metadata = {"name": f"{args.name}-{'0' * 8}"} | inputs.get("metadata", {})
            outputs = outputs | {"metadata": metadata}
        if kind == "Service":
            outputs = outputs | {"spec": outputs["spec"] | {"clusterIP": "10.0.0.10"}}
        return args.name, outputs

    def call(self, args: pulumi.runtime.MockCallArgs) -> tuple[dict[Any, Any], list[tuple[str, str]]]:
        """Answer the only function that the component calls: what the stack's state contains."""
        return {"outputs": self.state}, []

    def of_kind(self, kind: str) -> dict[str, Inputs]:
        return {name.split()[1]: inputs for name, inputs in self.inputs.items() if name.split()[0] == kind}


class Monitor(pulumi.runtime.mocks.MockMonitor):
    """Records the URN and the parent of each resource, its dependencies, and whether it is protected."""

    def RegisterResource(self, request: Any) -> Any:  # noqa: N802 - the SDK's name
        recorder, name = self.mocks, f"{request.type.rpartition(':')[2]} {request.name}"
        if request.protect:
            recorder.protected.add(name)
        urns = [urn.rpartition("::") for urn in request.dependencies]
        recorder.dependencies[name] = {f"{type_.rpartition(':')[2]} {item}" for type_, _, item in urns}
        return super().RegisterResource(request)

    def make_urn(self, parent: str, type_: str, name: str) -> str:
        urn = super().make_urn(parent, type_, name)
        if parent:  # not the stack itself, which is registered once for all tests
            self.mocks.identities.add((parent, urn))
        return urn


class NoCallbacks:
    """Accepts resource hooks and transforms, and never calls them."""

    def register_resource_hook(self, hook: pulumi.ResourceHook) -> None:
        pass

    def register_error_hook(self, hook: pulumi.ErrorHook) -> None:
        pass

    def register_transform(self, transform: object) -> Callback:
        return Callback()


SNAPSHOTS: dict[str, Any] = {
    "snapshot_schedule": "0 * * * *",
    "snapshot_url": "https://s3.example.com/backups/consul",
    "snapshot_credentials": "s3",
}
"""Settings with which snapshots are saved."""

PEERS: dict[str, Any] = {"peers": {"west": {"namespace": "west", "exports": ["web"]}}}
"""Settings with a peer. With a mesh, the cluster has a gateway."""

_COLLECTOR = '{"name": "collector", "socket_address": {"port_value": 4317}}'

EVERYTHING: dict[str, Any] = {
    **SNAPSHOTS,
    "peers": {"west": {"addresses": ["198.51.100.0/24"], "exports": ["web"]}},
    "ingress_enabled": True,
    "ingress_host": "consul.localhost",
    "client_namespaces": ["shop"],
    "mesh_namespaces": ["shop"],
    "chart_namespace": "chart",
    "register_pods": True,
    "register_services": True,
    "external_services": {"billing": ["192.0.2.1:443"]},
    "service_tokens": ["db"],
    "service_logins": ["shop/web"],
    "access_tokens": {"vault": {"keys": {"vault/": "write"}}},
    "intentions": {"db": ["web"], "web": []},
    "team_rules": True,
    "mesh_access_logs": True,
    "config_entries": [
        {"Kind": "proxy-defaults", "Config": {"envoy_extra_static_clusters_json": _COLLECTOR}},
        {"Kind": "service-defaults", "Name": "shop", "Protocol": "http"},
    ],
    "metrics_sinks": {"statsd": "statsd.metrics:8125"},
    "ui_metrics_url": "http://prometheus.watching:9090",
    "check_addresses": ["192.0.2.128/25"],
    "node_addresses": ["10.0.0.0/16"],
    "failover": {"db": ["west"]},
    "api_gateways": {
        "door": {"listeners": [{"port": 80, "routes": [{"service": "shop"}]}, {"port": 81, "service": "web"}]}
    },
    "terminating_gateway": {"billing": {}},
    "mesh_gateway_address": "192.0.2.2",
    "server_addresses": ["192.0.2.10", "192.0.2.11", "192.0.2.12"],
    "outside_agents": {"vm": "192.0.2.20"},
    "cluster_dns": "coredns",
    "monitoring": "operator",
    "monitoring_namespace": "watching",
    "priority": 1000,
}
"""Settings with every feature that declares or changes a resource."""


def development(**changes: Any) -> Settings:
    """Return development settings with three servers on three nodes, and the changes of a test."""
    return Settings(**{"environment": "development", "storage_nodes": ["node-1", "node-2", "node-3"]} | changes)


def production(**changes: Any) -> Settings:
    """Return production settings, with the changes of a test."""
    return Settings(**{"environment": "production", "storage_class": "fast"} | changes)


def stash(name: str, value: Any) -> dict[str, Any]:
    """Return a Stash as the stack's state shows it, by URN."""
    return in_state("pulumi:index:Stash", name, {"input": value, "output": value})


def record_of(values: dict[str, Any], mark: Any = None) -> Record:
    """Return what the program reads from a state with this record and this mark."""
    state = stash("consul", values) | (stash("consul-healthy", mark) if mark is not None else {})
    return read_record(Naming("consul", "consul"), {urn: resource["outputs"] for urn, resource in state.items()})


def server_addresses(namespace: str, parent: str = "", **servers: str) -> dict[str, Any]:
    """Return the ConfigMap with the servers' addresses as the stack's state shows it; `parent` is the component's."""
    data = {f"{server}.json": render(address_config(address)) for server, address in servers.items()}
    outputs = {"metadata": {"namespace": namespace}, "data": data}
    return in_state("kubernetes:core/v1:ConfigMap", "consul-addresses", outputs, parent)


def in_state(kind: str, name: str, outputs: dict[str, Any], parent: str = "") -> dict[str, Any]:
    """Return a resource of a component as the stack's state shows it, by URN."""
    urn = f"urn:pulumi:unit::consul-cluster::{parent}{COMPONENT_TYPE}${kind}::{name}"
    return {urn: {"type": kind, "outputs": outputs}}


def declare(settings: Settings, state: Mapping[str, Any] | None = None, name: str = "consul") -> Recorder:
    """Return the recorded resources of a cluster with these settings: a copy, which the caller may change.

    `state` is what the stack's state contains before.
    """
    return copy.deepcopy(_declared(settings.model_dump_json(), json.dumps(state or {}), name))


@cache
def _declared(settings: str, state: str, name: str) -> Recorder:
    """Declare a cluster. The result is cached, because each declaration takes some tenths of a second."""
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    recorder = Recorder(json.loads(state))
    pulumi.runtime.set_mocks(recorder, "consul-cluster", "unit", preview=False, monitor=Monitor(recorder))
    # The SDK's mocks do not support resource hooks and transforms; tests/gate/contracts has the real ones.
    pulumi.runtime.settings.SETTINGS.callbacks = NoCallbacks()

    @pulumi.runtime.test
    def program() -> pulumi.Output[None]:
        cluster = ConsulCluster(name, Settings.model_validate_json(settings).in_camel_case())
        return pulumi.Output.all(**cluster.outputs()).apply(recorder.outputs.update)

    try:
        program()
    finally:
        # A refused declaration leaves outputs behind.
        for task in asyncio.all_tasks(loop):
            task.cancel()
        loop.run_until_complete(asyncio.sleep(0))
        loop.close()
        # Other tests run kubectl, which the component does not under mocks.
        pulumi.runtime.settings.SETTINGS.monitor = None
    return recorder
