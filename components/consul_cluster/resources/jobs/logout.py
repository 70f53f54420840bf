"""The CronJob that deletes the tokens of pods that ended without a logout: docs/adr/0043-log-out-dead-pods.md."""

import pulumi

from consul_cluster.basics.identity import ACCOUNT_DIR, LOGOUT
from consul_cluster.resources.agents.mounts import token_environment, token_mounts, token_volumes
from consul_cluster.resources.agents.secrets_and_config_maps import AgentFiles
from consul_cluster.resources.agents.token_secrets import Acl
from consul_cluster.resources.consul.acl_tokens import LOGIN_DESCRIPTION
from consul_cluster.resources.consul.agent_config import servers_url
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.jobs.script_job import Script, create_cron_job
from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.resources.service_accounts import grant_in_all_namespaces

_SCHEDULE = "*/5 * * * *"

# For the first answer of Consul: the network of a new pod may need some seconds.
_TIMEOUT_SECONDS = 60


def create_logout(cluster: Cluster, files: AgentFiles, acl: Acl | None, opts: pulumi.ResourceOptions) -> None:
    """Create the CronJob, and let it read a pod whose name it knows. Create nothing if no pod may log in."""
    naming = cluster.naming
    if not cluster.settings.has_logins:
        return
    # The namespaces of the pods need not exist yet, so Roles in them cannot give this permission.
    rule = {"api_groups": [""], "resources": ["pods"], "verbs": ["get"]}
    grant_in_all_namespaces(cluster, naming.logout, LOGOUT, [rule], opts)
    environment = {
        "CONSUL_HTTP_ADDR": servers_url(naming),
        "LOGIN_DESCRIPTION": LOGIN_DESCRIPTION,
        "ACCOUNT_DIR": ACCOUNT_DIR,
        **token_environment(acl),
    }
    script = Script(
        shell(SCRIPTS / "log_out.sh"),
        environment,
        _TIMEOUT_SECONDS,
        volumes=token_volumes(acl, LOGOUT),
        mounts=token_mounts(acl),
        calls_kubernetes=True,
    )
    create_cron_job(naming.logout, _SCHEDULE, cluster, files, script, opts)
