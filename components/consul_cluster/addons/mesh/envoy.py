"""The sidecars of a pod in the service mesh: the one that registers it, and Envoy. See README.md beside this file."""

import json
import math
from collections.abc import Mapping
from dataclasses import replace
from string import Template
from typing import Any

import yaml
from pulumi_kubernetes.core.v1 import ContainerArgsDict, ProbeArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.catalog.settings import DEFAULT_REGISTRATION_RESOURCES
from consul_cluster.addons.catalog.sidecar import Sidecar, jq_program, registration_sidecar, sleep_before_stop
from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.bootstrap_keys import Tracing, tracing_in
from consul_cluster.addons.mesh.names import (
    CLOSED,
    ENVOY,
    MESH_LABELS,
    MESH_PORT,
    NODE_PREFIX,
    OPEN,
    OUTBOUND_PORT,
    PORTS_LABEL,
    REDIRECT,
    SIDECAR_GROUP,
    STATUS_PORT,
)
from consul_cluster.addons.mesh.settings import (
    DEFAULT_ENVOY_IMAGE,
    DEFAULT_ENVOY_RESOURCES,
    DEFAULT_RECONNECT_SECONDS,
    LEAST_REQUESTS,
    REQUESTS_KEY,
    REQUESTS_PER_MIB,
)
from consul_cluster.addons.syncs.program.annotations import MESH
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import AGENT
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT
from consul_cluster.resources.kubernetes.lint_waivers import waivers
from consul_cluster.resources.kubernetes.pod import field_variables, requirements, variables
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.settings import Resources, quantity

STATUS_PORT_NAME = "envoy-status"


_BOOTSTRAP = "envoy.yaml"

# A probe that waits by itself succeeds at once, not at the next full second.
_WAIT_FOR_BOOTSTRAP = f"for _ in $(seq 20); do [ -s {_BOOTSTRAP} ] && exit; sleep 0.1; done; exit 1"

# The next container waits for these probes. A restart would not help a sidecar that waits for Consul.
_UNTIL_IT_WORKS: ProbeArgsDict = {"period_seconds": 1, "timeout_seconds": 5, "failure_threshold": 86400}

# After the loss of their server, callers learn of a stopping pod within this time plus `envoyReconnectSeconds`.
_NOTICE_SECONDS = 6

# Envoy's pauses between attempts double up to this time.
_LONGEST_PAUSE_SECONDS = 10

# How long Envoy holds back the first answer of a server, which may be incomplete: README.md beside this file.
_HOLD_SECONDS = 1

# A new certificate or intention replaces a listener. Its connections end after an HTTP request, or else after this.
_LISTENER_DRAIN_SECONDS = 3600

_WITHOUT_LIMIT = 1_000_000

_REDIRECT_PRIVILEGES = {
    "run_as_non_root": False,
    "run_as_user": 0,
    "capabilities": {"drop": ["ALL"], "add": ["NET_ADMIN"]},
}


def mesh_sidecar(
    *,
    namespace: str,
    image: str,
    name: str = AGENT,
    openshift: bool = False,
    envoy_image: str = DEFAULT_ENVOY_IMAGE,
    envoy_resources: Resources = DEFAULT_ENVOY_RESOURCES,
    registration_resources: Resources = DEFAULT_REGISTRATION_RESOURCES,
    proxy_config: Mapping[str, Any] | None = None,
    envoy_reconnect_seconds: int = DEFAULT_RECONNECT_SECONDS,
    transparent: bool = False,
    open_ports: bool = False,
) -> Sidecar:
    """Return what `registerPods` adds to a pod in the mesh, for Kubernetes 1.30 and later.

    The first four arguments are those of `registration_sidecar`. `proxy_config` is the `Config` of proxy-defaults, for
    tracing. `transparent` is for a pod with a transparent proxy, and `open_ports` for one that declares open ports. The
    others are like the settings of their names.
    """
    plain = registration_sidecar(
        namespace=namespace, image=image, name=name, openshift=openshift, registration_resources=registration_resources
    )
    (register,) = plain.init_containers
    bootstrap = envoy_bootstrap(tracing_in(proxy_config or {}), reconnect_seconds=envoy_reconnect_seconds)
    # Consul's MaxInboundConnections raises only the limit of connections, not that of the requests on them.
    runtime = bootstrap["layered_runtime"]["layers"][0]["static_layer"]
    runtime[REQUESTS_KEY] = most_requests(envoy_resources)
    containers = [
        _registration_container(register, Naming(name, namespace), bootstrap),
        _envoy(register, envoy_image, envoy_resources),
    ]
    drain = sleep_before_stop(envoy_reconnect_seconds + _NOTICE_SECONDS)
    sidecar = Sidecar(containers, plain.volumes, drain, MESH_LABELS | {PORTS_LABEL: OPEN if open_ports else CLOSED})
    return with_redirect(sidecar) if transparent else sidecar


def cluster_mesh_sidecar(cluster: AddOnCluster, envoy_resources: Resources | None = None) -> Sidecar:
    """Return `mesh_sidecar` for the settings of a cluster, optionally with other resources for Envoy."""
    naming, settings = cluster.naming, cluster.settings
    return mesh_sidecar(
        namespace=naming.namespace,
        image=settings.image,
        name=naming.name,
        openshift=settings.openshift,
        envoy_image=settings.envoy_image,
        envoy_resources=envoy_resources or settings.envoy_resources,
        registration_resources=settings.registration_resources,
        proxy_config=settings.proxy_config,
        envoy_reconnect_seconds=settings.envoy_reconnect_seconds,
    )


def with_redirect(sidecar: Sidecar) -> Sidecar:
    """Return the sidecars of the mesh in SIDECAR_GROUP, after the container that sends the pod's traffic to Envoy."""
    containers: list[Any] = sidecar.init_containers
    register = containers[0]
    redirect = {
        "name": REDIRECT,
        "image": register["image"],
        "command": shell(SCRIPTS / "redirect.sh", str(OUTBOUND_PORT), str(SIDECAR_GROUP)),
        "env": [each for each in register["env"] if each["name"] in ("POD_IP", "MESH", "MESH_LABEL")],
        "resources": register["resources"],
        "security_context": register["security_context"] | _REDIRECT_PRIVILEGES,
        "termination_message_policy": "FallbackToLogsOnError",
    }
    security = {"security_context": register["security_context"] | {"run_as_group": SIDECAR_GROUP}}
    return replace(sidecar, init_containers=[redirect, *(each | security for each in containers)])


def envoy_waivers(settings: Settings) -> dict[str, str]:
    """Return the annotations for an object whose pod runs Envoy."""
    common, check = waivers(settings), "container-ephemeral-storage-request-and-limit"
    return common | {
        "kube-score/ignore": f"{common['kube-score/ignore']},{check}",
        f"reason.kube-score/{check}": "its containers can write only to a volume in memory",
    }


def most_requests(resources: Resources) -> int:
    """Return how many open requests, each with its own connection, fit into Envoy's memory."""
    if not (memory := resources.limits.memory):
        return _WITHOUT_LIMIT
    return max(LEAST_REQUESTS, int(quantity(memory) / 2**20) * REQUESTS_PER_MIB)


def envoy_bootstrap(
    tracing: Tracing, hold_seconds: int = _HOLD_SECONDS, reconnect_seconds: int = DEFAULT_RECONNECT_SECONDS
) -> dict[str, Any]:
    """Return the template of the bootstrap of an application's Envoy."""
    text = Template((SCRIPTS / _BOOTSTRAP).read_text("utf-8")).substitute(
        hold=f"{hold_seconds}s",
        first_pause=f"{reconnect_seconds}s",
        longest_pause=f"{max(reconnect_seconds, _LONGEST_PAUSE_SECONDS)}s",
    )
    return with_tracing(yaml.safe_load(text), tracing)


def with_tracing(bootstrap: dict[str, Any], tracing: Tracing) -> dict[str, Any]:
    """Return a bootstrap with the tracer and the clusters of its collectors."""
    static = bootstrap["static_resources"]
    # Consul gives the listeners of an API gateway no provider, so they use that of the bootstrap.
    provider = tracing.listeners.get("provider")
    tracer = tracing.tracer or (provider and {"http": provider})
    clusters = {"static_resources": static | {"clusters": [*static["clusters"], *tracing.clusters]}}
    return bootstrap | clusters | ({"tracing": tracer} if tracer else {})


def join_command(bootstrap: dict[str, Any]) -> list[str]:
    """Return the command that registers a pod or a gateway, and writes Envoy's files."""
    own = (
        jq_program(*names, folder=SCRIPTS) for names in (["registrations.jq"], ["several_ports.jq", "envoy_files.jq"])
    )
    programs = (jq_program("text.jq", "annotations.jq"), *own)
    return shell(SCRIPTS / "join.sh", *programs, json.dumps(bootstrap, separators=(",", ":")))


def _registration_container(register: Any, naming: Naming, bootstrap: dict[str, Any]) -> ContainerArgsDict:
    """Return the container that runs join.sh. It has the user, files and variables of the sidecar `register`."""
    fields = {"NODE_NAME": "spec.nodeName", "MESH_LABEL": f"metadata.labels['{MESH}']"}
    environment = {
        "MESH_PORT": str(MESH_PORT),
        "STATUS_PORT": str(STATUS_PORT),
        "GRPC_PORT": str(GRPC_TLS_PORT),
        "SERVER_HOST": naming.host(naming.name),
    }
    node = {"name": "NODE", "value": f"{naming.of(NODE_PREFIX)}$(NODE_NAME)"}
    container = register | {
        "command": join_command(bootstrap),
        "env": [*register["env"], *field_variables(fields), *variables(environment), node],
        "startup_probe": {**_UNTIL_IT_WORKS, "exec_": {"command": ["sh", "-c", _WAIT_FOR_BOOTSTRAP]}},
    }
    del container["lifecycle"]
    return container


def _envoy(register: Any, image: str, resources: Resources) -> ContainerArgsDict:
    """Return Envoy's container. It has the user and the working directory of the one that writes its files."""
    options = {
        "config-path": _BOOTSTRAP,
        "concurrency": math.ceil(quantity(resources.limits.cpu or "0")) or 2,
        "drain-strategy": "immediate",
        "drain-time-s": _LISTENER_DRAIN_SECONDS,
        "log-level": "warn",
    }
    arguments = [str(word) for option, value in options.items() for word in (f"--{option}", value)]
    return {
        "name": ENVOY,
        "image": image,
        "restart_policy": "Always",
        "command": ["envoy", "--disable-hot-restart", *arguments],
        "working_dir": register["working_dir"],
        "ports": [{"name": STATUS_PORT_NAME, "container_port": STATUS_PORT}],
        "startup_probe": {**_UNTIL_IT_WORKS, "tcp_socket": {"port": MESH_PORT}},
        "readiness_probe": {
            "http_get": {"path": "/health", "port": STATUS_PORT},
            "period_seconds": 1,
            "timeout_seconds": 5,
        },
        "resources": requirements(resources),
        "security_context": register["security_context"],
        "volume_mounts": [each for each in register["volume_mounts"] if each["mount_path"] == register["working_dir"]],
    }
