"""Compare the ACL tokens and auth methods that Consul has with those of the stack."""

from collections.abc import Iterator

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.resources.consul.acl_tokens import (
    DESCRIPTION_PREFIX,
    INITIAL_MANAGEMENT,
    LOGIN_DESCRIPTION,
    login_methods,
    namespace_methods,
)
from consul_cluster.settings.generations import MANAGEMENT_KEYS


def token_problem(stack: str, cluster: RecordedCluster, server: Server) -> str | None:
    """Return what is wrong with Consul's ACL tokens and auth methods, and what to do; None if nothing is.

    Raises OperationError if the server does not answer.
    """
    listed = server.call("acl/tokens")
    tokens = {token["AccessorID"]: token["Description"] for token in listed}
    declared, revoked = cluster.record.accessors
    own = server.call("acl/token/self")["AccessorID"]
    # A leader creates a management token with a random accessor ID. It replaces one of the declared tokens.
    initial = {accessor for accessor, text in tokens.items() if text == INITIAL_MANAGEMENT}
    missing = len(declared - set(tokens)) - len((initial | {own}) - declared)
    marked = {accessor for accessor, text in tokens.items() if text.startswith(DESCRIPTION_PREFIX)}
    old = (revoked & set(tokens)) | (marked - declared - {own})
    if len(cluster.declared_generations[MANAGEMENT_KEYS]) == 1:
        old |= initial - {own}
    # Consul lists a token without the policies that were deleted.
    granted = {token["AccessorID"] for token in listed if token.get("Policies") or token.get("ServiceIdentities")}
    powerless = sorted(tokens[accessor] for accessor in (declared & tokens.keys()) - granted)
    found = [
        *([f"lacks {missing} of the {len(declared)} declared tokens"] if missing > 0 else []),
        *([f"still has the old tokens {', '.join(sorted(old))}"] if old else []),
        *([f"lacks the policy of the tokens {', '.join(powerless)}"] if powerless else []),
        *_login_problems(cluster, server),
    ]
    if not found:
        return None
    return (
        f"Consul {' and '.join(found)}. If an update is running, wait for its end. If the last one did not finish, run "
        f"pulumi up --stack {stack}. Otherwise run the ACL Job: pulumi up --stack {stack} --target-replace "
        f"'**Job::{server.naming.acl}'"
    )


def _login_problems(cluster: RecordedCluster, server: Server) -> Iterator[str]:
    """Yield what is wrong with the auth methods with which pods log in."""
    declared = {*login_methods(cluster.settings.get("serviceLogins", ()))}
    for name, token in cluster.settings.get("accessTokens", {}).items():
        declared |= {*login_methods(f"{login}/{name}" for login in token["logins"])}
    if cluster.settings.get("registerPods"):
        declared |= {*namespace_methods(cluster.settings["clientNamespaces"])}
    existing = {
        method["Name"] for method in server.call("acl/auth-methods") if method["Description"] == LOGIN_DESCRIPTION
    }
    if missing := declared - existing:
        yield f"lacks the auth methods {', '.join(sorted(missing))}"
    if old := existing - declared:
        yield f"still has the old auth methods {', '.join(sorted(old))}"
