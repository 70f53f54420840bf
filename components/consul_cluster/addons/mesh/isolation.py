"""The Job that proves that NetworkPolicies are enforced. Only they keep callers from bypassing Envoy."""

from collections.abc import Iterator, Sequence

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.names import ISOLATION
from consul_cluster.basics.identity import SERVER
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import HealthyCore
from consul_cluster.resources.consul.agent_config import HTTPS_PORT, SERF_LAN_PORT
from consul_cluster.resources.jobs.script_job import Script, create_job, run_of
from consul_cluster.resources.kubernetes.connections import Connection, agent_pods, tcp, workload_pods
from consul_cluster.resources.kubernetes.scripts import shell

_TIMEOUT_SECONDS = 20


def isolation_connections(naming: Naming) -> Iterator[Connection]:
    """Yield the Job's connections. The second has no role as its target, so no pod accepts it. Pure."""
    job = workload_pods(naming, naming.of(ISOLATION))
    yield job, agent_pods(naming, SERVER), tcp(HTTPS_PORT)
    yield job, [{"pod_selector": {}}], tcp(SERF_LAN_PORT)


def create_isolation_check(core: HealthyCore, namespaces: Sequence[str], opts: pulumi.ResourceOptions) -> Job:
    """Create the Job. It runs again with the ACL Job, as for new rules, and if the mesh's `namespaces` change."""
    naming = core.cluster.naming
    environment = {
        "SERVER_SERVICE": naming.host(naming.name),
        "ALLOWED_PORT": str(HTTPS_PORT),
        "FORBIDDEN_PORT": str(SERF_LAN_PORT),
        "ACL_JOB": run_of(core.acl_jobs[0]),
        "NAMESPACES": " ".join(namespaces),
    }
    script = Script(shell(SCRIPTS / "check_isolation.sh"), environment, _TIMEOUT_SECONDS)
    return create_job(naming.of(ISOLATION), core.cluster, core.files, script, opts)
