"""The pods that register Kubernetes' Services and external services: README.md beside this file, Services."""

import json
from typing import Any

import pulumi

from consul_cluster.agents.additions import TEMPORARY_MOUNT
from consul_cluster.agents.agent_files import AgentFiles
from consul_cluster.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.catalog.pod_layout import SYNC_DIR
from consul_cluster.catalog.sidecar import SCRIPTS, jq_program
from consul_cluster.cluster import Cluster
from consul_cluster.consul.acl_tokens import SYNC_GUARD
from consul_cluster.consul.agent_config import servers_url
from consul_cluster.consul.name_owners import MERGED_LOOKUP
from consul_cluster.identity import SYNC
from consul_cluster.jobs.script_job import Script, script_pod
from consul_cluster.kubernetes.deployments import create_deployment
from consul_cluster.kubernetes.disruption_budgets import create_workload_budget
from consul_cluster.kubernetes.lint_waivers import LIVENESS_WAIVER, TOKEN_WAIVER, waivers
from consul_cluster.kubernetes.pod import ACCOUNT_DIR, node_spread, prefer_apart
from consul_cluster.kubernetes.scripts import shell
from consul_cluster.kubernetes.service_accounts import grant_in_all_namespaces
from consul_cluster.naming import Naming
from consul_cluster.settings import Settings
from consul_cluster.settings.catalog_settings import host_and_port

# For changes of the catalog, such as a restore. A change in Kubernetes begins a round at once.
_AUDIT_SECONDS = 25

_TASKS = ("services", "endpointslices", "audit", "rounds")

# Pods with different settings would undo each other's writes, so all old pods stop at once. The strategy Recreate
# would also wait for a pod on a lost node.
_ALL_AT_ONCE = {"type": "RollingUpdate", "rolling_update": {"max_surge": 0, "max_unavailable": "100%"}}

_RULES = [
    {"api_groups": [group], "resources": [resource], "verbs": ["list", "watch"]}
    for group, resource in (("", "services"), ("discovery.k8s.io", "endpointslices"))
]


def sync_command() -> list[str]:
    """Return the pod's command."""
    programs = map(jq_program, ("instances.jq", "transactions.jq", "audit.jq"))
    return shell(SCRIPTS / "sync.sh", jq_program("text.jq", "owners.jq"), *programs)


def sync_environment(naming: Naming, settings: Settings) -> dict[str, str]:
    """Return the variables that say what sync.sh registers. Pure."""
    external = [
        {"ID": f"{service}_{address}", "Service": service, "Address": host, "Port": port}
        for service, addresses in settings.external_services.items()
        for address in addresses
        for host, port in [host_and_port(address)]
    ]
    return {
        "NODE": naming.sync,
        "GUARD": SYNC_GUARD,
        "NAMESPACES": " ".join(dict.fromkeys(settings.client_namespaces) if settings.register_services else ()),
        "EXTERNAL": json.dumps(external, separators=(",", ":")),
        "RESERVED_NAMES": naming.reserved_services,
        "OWNERS": " ".join([*settings.service_logins, *(f"/{name}" for name in settings.external_services)]),
        "SUFFIX": json.dumps(settings.service_namespace_suffix),
        "KEY_PATTERN": "[-a-z0-9]{1,63}[.][-a-z0-9]{1,63}",
        "MERGED_LOOKUP": MERGED_LOOKUP,
    }


def create_sync(cluster: Cluster, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create the Deployment, if the settings ask for it. The update waits until the catalog is up to date."""
    naming, settings, name = cluster.naming, cluster.settings, cluster.naming.sync
    if not settings.syncs:
        return
    if settings.register_services:
        # The namespaces need not exist yet, so Roles in them cannot give this permission.
        grant_in_all_namespaces(cluster, name, SYNC, _RULES, opts)
    places = {"CONSUL_HTTP_ADDR": servers_url(naming), "ACCOUNT_DIR": ACCOUNT_DIR, "WORK": SYNC_DIR}
    script = Script(
        sync_command(),
        sync_environment(naming, settings) | places | token_environment(acl),
        _AUDIT_SECONDS,
        volumes=[*token_volumes(acl, SYNC), {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}}],
        mounts=[*token_mounts(acl), {**TEMPORARY_MOUNT, "mount_path": SYNC_DIR}],
        calls_kubernetes=settings.register_services,
        ready_files=[f"{SYNC_DIR}/{task}.ok" for task in _TASKS],
    )
    labels = naming.workload_labels(name)
    template: Any = script_pod(name, cluster, files, script, "Always")
    # Unlike a required anti-affinity, this also lets both pods run in a cluster with one node.
    spread = {**node_spread(labels, required=True), "match_label_keys": ["pod-template-hash"]}
    # kube-score asks for an anti-affinity as well.
    template["spec"] |= {"topology_spread_constraints": [spread], "affinity": prefer_apart(labels)}
    create_deployment(
        name,
        cluster.metadata(name),
        template,
        opts,
        selector=labels,
        annotations=waivers(settings) | LIVENESS_WAIVER | TOKEN_WAIVER,
        replicas=2,
        strategy=_ALL_AT_ONCE,
    )
    create_workload_budget(name, cluster, opts)
