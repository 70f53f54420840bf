"""Run shell scripts in an agent's container, with `kubectl exec`."""

from consul_cluster.basics.identity import AGENT
from consul_cluster.resources.consul.agent_config import (
    ACL_DIR,
    ACL_FILE,
    CA_CERTIFICATE,
    CONFIG_DIR,
    MANAGEMENT_TOKEN,
    OWN_URL,
    TLS_DIR,
)

# What the library needs, also in the pods of earlier versions. `api` is `curl` with the token, for answers of any size.
# `about_agent [PATH]` prints what the agent says about itself; a server does so also without a leader.
_SCRIPT_START = f"""
: "${{CONSUL_HTTP_ADDR:={OWN_URL}}}" "${{CONSUL_CACERT:={TLS_DIR}/{CA_CERTIFICATE}}}"
token={ACL_DIR}/{MANAGEMENT_TOKEN}
[ ! -e "$token" ] || export CONSUL_HTTP_TOKEN_FILE="$token"
api() {{
    {{ printf 'X-Consul-Token: '; cat "${{CONSUL_HTTP_TOKEN_FILE:-/dev/null}}"; }} | curl --silent --header @- "$@"
}}
about_agent() {{
    own=$(jq --raw-output '.acl.tokens.agent_recovery | values' {CONFIG_DIR}/{ACL_FILE} 2>/dev/null) || own=
    printf 'X-Consul-Token: %s' "${{own:-$(cat "${{CONSUL_HTTP_TOKEN_FILE:-/dev/null}}")}}" |
        curl --silent --fail --max-time 5 --header @- "{OWN_URL}/v1/agent/${{1:-self}}"
}}
"""


def in_agent(pod: str, script: str) -> list[str]:
    """Return kubectl's arguments that run a script in a pod. Further arguments are the script's. Pure."""
    return ["exec", "--stdin", pod, f"--container={AGENT}", "--", "sh", "-ec", _SCRIPT_START + script, "sh"]
