"""The tokens of other programs, and calls with them from the pod `caller`."""

import json

from tests.support.consul import Consul

NAMESPACE = "secrets"
VAULT = {
    "keys": {"vault/": "write", "vault/audit/": "deny"},
    "sessions": "write",
    "agent": "read",
    "services": {"vault": "write"},
    "queries": {"vault": "write"},
    "logins": [f"{NAMESPACE}/server"],
}
TOKENS = {"vault": VAULT, "prometheus": {"agent": "read", "nodes": "read", "services": {"": "read"}}}

# The token is the standard input. The last line is the status.
CALL = (
    '{ printf "X-Consul-Token: "; cat; } | curl --silent --cacert /consul/ca.pem --header @- '
    '--write-out "\\n%{http_code}" --request "$1" "$CONSUL_HTTP_ADDR/v1/$2" --data-binary "$3"'
)


def call(callers: Consul, token: str, method: str, path: str, body: str = "") -> tuple[str, int]:
    """Return the answer and the status of a call from the pod `caller`."""
    answer, _, status = callers.run("caller", "sh", "-c", CALL, "sh", method, path, body, stdin=token).rpartition("\n")
    return answer, int(status)


def log_in(callers, method, namespace, account):
    """Return the answer and the status of a login with a ServiceAccount."""
    login = {"AuthMethod": method, "BearerToken": namespace.kubectl("create", "token", account).strip()}
    return call(callers, "", "POST", "acl/login", json.dumps(login))


def is_valid(callers, token):
    answer, status = call(callers, token, "GET", "acl/token/self")
    assert status == 200 or "ACL not found" in answer, answer
    return status == 200
