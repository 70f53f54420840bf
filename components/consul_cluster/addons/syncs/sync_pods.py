"""The two pods of one sync, with their program in a ConfigMap."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import ProbeArgsDict, VolumeArgsDict

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.monitoring.prometheus_objects import scrape_annotations
from consul_cluster.addons.syncs import PROGRAM
from consul_cluster.addons.syncs.program.health import ALIVE_PATH, READY_PATH
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import ACCOUNT_DIR
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.agents.additions import TEMPORARY_MOUNT
from consul_cluster.resources.agents.mounts import TLS_MOUNT, tls_volume, token_environment, token_mounts, token_volumes
from consul_cluster.resources.consul.agent_config import CA_CERTIFICATE, TLS_DIR, servers_url
from consul_cluster.resources.disruption_budgets import create_workload_budget
from consul_cluster.resources.jobs.script_job import script_container
from consul_cluster.resources.kubernetes.deployments import create_deployment
from consul_cluster.resources.kubernetes.immutable import create_config_map
from consul_cluster.resources.kubernetes.lint_waivers import TOKEN_WAIVER, waivers
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.kubernetes.pod import node_spread, pod_spec, prefer_apart
from consul_cluster.resources.service_accounts import grant_in_all_namespaces, grant_in_namespaces

SERVICES_RULE = {"api_groups": [""], "resources": ["services"], "verbs": ["list", "watch"]}
EVENTS_RULE = {"api_groups": [""], "resources": ["events"], "verbs": ["create", "update"]}
SLICES_RULE = {"api_groups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]}

NEW_PODS_FIRST = {"max_surge": "100%", "max_unavailable": 0}
"""The rolling update during which a pod runs at all times. Pods with different settings must agree."""

HEALTH_PORT, HEALTH_PORT_NAME = 9102, "metrics"
"""Where a pod serves its health and its metrics."""

_WORKING_DIR = "/consul/sync"


@dataclass(frozen=True)
class SyncProgram:
    """What the pods run: a package below program/, with its `Config`.

    They have the token of `role`, `cluster_rules` in all namespaces, and `namespace_rules` in `namespaces`.
    """

    role: str
    package: str
    config: Any
    cluster_rules: Sequence[Any]
    rolling_update: Mapping[str, int | str]
    namespace_rules: Sequence[Any] = ()
    namespaces: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=dict[str, str])

    @property
    def command(self) -> list[str]:
        """Return the command, for the folder above program/. With -S, only the standard library can be imported."""
        return ["python3", "-S", "-m", f"{PROGRAM.name}.{self.package}"]

    @property
    def files(self) -> dict[str, str]:
        """Return the shared modules and those of the package, by their paths below program/."""
        paths = sorted([*PROGRAM.glob("*.py"), *(PROGRAM / self.package).glob("*.py")], key=lambda path: path.parts)
        return {path.relative_to(PROGRAM).as_posix(): path.read_text("utf-8") for path in paths}

    @property
    def variables(self) -> dict[str, str]:
        """Return the environment variables that follow from the settings: program/pod.py."""
        return {"SYNC_CONFIG": json.dumps(asdict(self.config), separators=(",", ":")), **self.environment}


def token_generation(settings: Settings) -> dict[str, str]:
    """Return a variable by which a new token replaces the pods. The kubelet may update their file too late."""
    return {"TOKEN_GENERATION": str(settings.agent_keys[0])}


def create_sync_pods(program: SyncProgram, cluster: AddOnCluster, core: HealthyCore) -> Deployment:
    """Create the Deployment with its program, its permissions and its PodDisruptionBudget."""
    name, settings, opts = cluster.naming.of(program.role), cluster.settings, core.steps.next()
    if program.namespace_rules:
        grant_in_namespaces(cluster, name, program.namespaces, program.namespace_rules, opts)
    if program.cluster_rules:
        # One watch covers all namespaces, and some of them may not exist yet.
        grant_in_all_namespaces(cluster, name, program.role, program.cluster_rules, opts)
    labels = cluster.naming.workload_labels(name)
    volumes: list[VolumeArgsDict] = [
        tls_volume(core.files.server_secret),
        *token_volumes(core.acl, program.role),
        {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}},
        _create_program_volume(name, program.files, cluster, opts),
    ]
    # Unlike a required anti-affinity, this also lets both pods run in a cluster with one node.
    spread = {**node_spread(labels, required=True), "match_label_keys": ["pod-template-hash"]}
    spec = {
        **pod_spec(settings, name, [_container(name, program, cluster, core)], volumes),
        "automount_service_account_token": bool(program.cluster_rules or program.namespace_rules),
        "topology_spread_constraints": [spread],
        # kube-score asks for an anti-affinity as well.
        "affinity": prefer_apart(labels),
    }
    metadata: Any = {"labels": labels}
    if annotations := scrape_annotations(settings, HEALTH_PORT):
        metadata["annotations"] = annotations
    template: Any = {"metadata": with_extra(metadata, settings.extra_metadata.pods), "spec": spec}
    create_workload_budget(name, cluster, opts)
    return create_deployment(
        name,
        cluster.metadata(name),
        template,
        opts,
        selector=labels,
        annotations=waivers(settings, settings.sync_image) | TOKEN_WAIVER,
        replicas=2,
        strategy={"type": "RollingUpdate", "rolling_update": program.rolling_update},
    )


def _create_program_volume(
    name: str, files: Mapping[str, str], cluster: AddOnCluster, opts: pulumi.ResourceOptions
) -> VolumeArgsDict:
    # The keys of a ConfigMap cannot have slashes.
    keys = {path: path.replace("/", ".") for path in files}
    program = create_config_map(name, cluster, {keys[path]: text for path, text in files.items()}, opts)
    items: Any = [{"key": key, "path": path} for path, key in keys.items()]
    return {"name": PROGRAM.name, "config_map": {"name": program.metadata.name, "items": items}}


def _container(name: str, program: SyncProgram, cluster: AddOnCluster, core: HealthyCore) -> Any:
    environment = {
        "SYNC_NAME": name,
        **program.variables,
        "CONSUL_HTTP_ADDR": servers_url(cluster.naming),
        "CONSUL_ADDRESS": core.services.ui.spec.cluster_ip.apply(str),
        "CONSUL_CACERT": f"{TLS_DIR}/{CA_CERTIFICATE}",
        **token_environment(core.acl),
        "ACCOUNT_DIR": ACCOUNT_DIR,
        "HEALTH_PORT": str(HEALTH_PORT),
        # The C library would keep freed memory for each of the threads.
        "MALLOC_ARENA_MAX": "2",
    }
    code = {"name": PROGRAM.name, "mount_path": f"{_WORKING_DIR}/{PROGRAM.name}", "read_only": True}
    settings = cluster.settings
    return {
        **script_container(settings.sync_image, program.command, environment, settings.client_resources),
        "working_dir": _WORKING_DIR,
        "ports": [{"name": HEALTH_PORT_NAME, "container_port": HEALTH_PORT}],
        "volume_mounts": [TLS_MOUNT, *token_mounts(core.acl), TEMPORARY_MOUNT, code],
        # An election, or a restart of a server, must not make a pod unready.
        "readiness_probe": _probe(READY_PATH, period_seconds=3, failures=10),
        "liveness_probe": _probe(ALIVE_PATH, period_seconds=15, failures=8),
    }


def _probe(path: str, *, period_seconds: int, failures: int) -> ProbeArgsDict:
    return {
        "http_get": {"path": path, "port": HEALTH_PORT_NAME},
        "period_seconds": period_seconds,
        "timeout_seconds": 5,
        "failure_threshold": failures,
    }
