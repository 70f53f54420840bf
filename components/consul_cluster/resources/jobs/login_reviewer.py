"""The ServiceAccount that Consul uses to verify pods that log in."""

import pulumi
from pulumi_kubernetes.core.v1 import Secret, ServiceAccount

from consul_cluster.resources.kubernetes.cluster import Cluster
from consul_cluster.resources.kubernetes.metadata import with_extra
from consul_cluster.resources.service_accounts import grant_in_all_namespaces
from consul_cluster.settings.generations import generation_name


def create_reviewer(cluster: Cluster, opts: pulumi.ResourceOptions) -> Secret:
    """Create the ServiceAccount, its permissions, and a Secret in which Kubernetes stores a token that does not expire.

    The servers use the token, so a rotation of the agents' tokens also replaces it.
    https://kubernetes.io/docs/reference/access-authn-authz/service-accounts-admin/#manual-secret-management-for-serviceaccounts
    """
    naming, settings = cluster.naming, cluster.settings
    account = ServiceAccount(
        naming.login,
        metadata=with_extra(cluster.metadata(naming.login), settings.extra_metadata.service_accounts),
        automount_service_account_token=False,
        opts=opts,
    )
    rules = [
        {"api_groups": ["authentication.k8s.io"], "resources": ["tokenreviews"], "verbs": ["create"]},
        # Consul reads the annotations of the ServiceAccount, and refuses the login if it may not.
        {
            "api_groups": [""],
            "resources": ["serviceaccounts"],
            # An empty list allows every name.
            "resource_names": [] if settings.login_namespaces else settings.login_accounts,
            "verbs": ["get"],
        },
    ]
    grant_in_all_namespaces(cluster, naming.login, "login", rules, opts)
    return Secret(
        generation_name(naming.login, settings.agent_keys[0]),
        metadata={
            **cluster.metadata(),
            "annotations": {"kubernetes.io/service-account.name": account.metadata.name},
        },
        type="kubernetes.io/service-account-token",
        opts=opts,
    )
