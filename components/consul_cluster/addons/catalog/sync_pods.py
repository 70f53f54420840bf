"""Two pods that copy what Kubernetes knows into Consul: those of the sync, the mesh sync, or the rules sync."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment

from consul_cluster.addons.catalog.names import SYNC_DIR
from consul_cluster.agents.additions import TEMPORARY_MOUNT
from consul_cluster.agents.agent_files import AgentFiles
from consul_cluster.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.agents.token_secrets import Acl
from consul_cluster.consul.agent_config import servers_url
from consul_cluster.jobs.script_job import Script, script_pod
from consul_cluster.kubernetes.cluster import Cluster
from consul_cluster.kubernetes.deployments import create_deployment
from consul_cluster.kubernetes.disruption_budgets import create_workload_budget
from consul_cluster.kubernetes.lint_waivers import LIVENESS_WAIVER, TOKEN_WAIVER, waivers
from consul_cluster.kubernetes.pod import ACCOUNT_DIR, node_spread, prefer_apart
from consul_cluster.kubernetes.service_accounts import grant_in_all_namespaces, grant_in_namespaces

SERVICES_RULE = {"api_groups": [""], "resources": ["services"], "verbs": ["list", "watch"]}
SLICES_RULE = {"api_groups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]}

NEW_PODS_FIRST = {"max_surge": "100%", "max_unavailable": 0}
"""The rolling update during which a pod runs at all times. Pods with different settings must agree."""


@dataclass(frozen=True)
class SyncProgram:
    """What the pods run. They have the token of `role`, and the permissions `rules` in `namespaces`, or in all.

    A pod is ready while its working folder has all `ready_files`.
    """

    role: str
    command: Sequence[str]
    environment: Mapping[str, pulumi.Input[str]]
    timeout_seconds: int
    rules: Sequence[Any]
    ready_files: Sequence[str]
    rolling_update: Mapping[str, int | str]
    namespaces: Sequence[str] = ()


def create_sync_pods(
    name: str, program: SyncProgram, cluster: Cluster, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions
) -> Deployment:
    """Create the Deployment, its permissions and its PodDisruptionBudget."""
    if program.namespaces:
        grant_in_namespaces(cluster, name, program.namespaces, program.rules, opts)
    elif program.rules:
        # One watch covers all namespaces, and some of them may not exist yet.
        grant_in_all_namespaces(cluster, name, program.role, program.rules, opts)
    places = {"CONSUL_HTTP_ADDR": servers_url(cluster.naming), "ACCOUNT_DIR": ACCOUNT_DIR, "WORK": SYNC_DIR}
    script = Script(
        program.command,
        {**program.environment, **places, **token_environment(acl)},
        program.timeout_seconds,
        volumes=[*token_volumes(acl, program.role), {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}}],
        mounts=[*token_mounts(acl), {**TEMPORARY_MOUNT, "mount_path": SYNC_DIR}],
        calls_kubernetes=bool(program.rules),
        ready_files=[f"{SYNC_DIR}/{file}" for file in program.ready_files],
    )
    labels = cluster.naming.workload_labels(name)
    template: Any = script_pod(name, cluster, files, script, "Always")
    # Unlike a required anti-affinity, this also lets both pods run in a cluster with one node.
    spread = {**node_spread(labels, required=True), "match_label_keys": ["pod-template-hash"]}
    # kube-score asks for an anti-affinity as well.
    template["spec"] |= {"topology_spread_constraints": [spread], "affinity": prefer_apart(labels)}
    create_workload_budget(name, cluster, opts)
    return create_deployment(
        name,
        cluster.metadata(name),
        template,
        opts,
        selector=labels,
        annotations=waivers(cluster.settings) | LIVENESS_WAIVER | TOKEN_WAIVER,
        replicas=2,
        strategy={"type": "RollingUpdate", "rolling_update": program.rolling_update},
    )
