"""The setting `chartNamespace`: a pod makes the calls of HashiCorp's Helm chart, with the values of the values file.

The chart's own programs do not run. The calls are those of consul-k8s 1.9.11, control-plane/subcommand/server-acl-init.
test_7_updates.py removes all other logins, so only this setting lets the servers call Kubernetes' API.
"""

import base64
import json
from dataclasses import dataclass
from typing import Any

import pytest

from consul_cluster.basics.consul_versions import MAINTAINED
from consul_cluster.basics.image_references import tag_version
from tests.support.applications import account
from tests.support.chart_values import chart_values
from tests.support.consul import Consul
from tests.support.mesh import start
from tests.support.pods import IDLE, pod
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain

NAMESPACE = "consul-gateways"
VALUES = chart_values(E2E_NAMESPACE)
SERVERS, PREFIX = VALUES["externalServers"], VALUES["global"]["name"]
HTTPS, GRPC = SERVERS["httpsPort"], SERVERS["grpcPort"]
CA, TOKEN = VALUES["global"]["tls"]["caCert"], VALUES["global"]["acls"]["bootstrapToken"]

COMPONENT_METHOD, GATEWAY_METHOD = f"{PREFIX}-k8s-component-auth-method", f"{PREFIX}-k8s-auth-method"
REVIEWER, CONTROLLER = f"{PREFIX}-auth-method", f"{PREFIX}-connect-injector"

# Standard input has the token in one line, and then the body in base64. Print the headers, and the body in base64.
CALL = """
read -r token; base64 -d >/tmp/request; : >/tmp/response
[ ! -s /tmp/request ] || set -- --data-binary @/tmp/request "$@"
printf 'X-Consul-Token: %s' "$token" | curl --silent --show-error --connect-timeout 5 --max-time 10 --header @- \
    --cacert /ca/tls.crt --dump-header - --output /tmp/response "$@" 2>&1
echo BODY; base64 /tmp/response
"""


@dataclass(frozen=True)
class Chart:
    """The chart's namespace, with the pod `caller`."""

    namespace: Consul

    def token(self) -> str:
        """Return the token in the chart's Secret."""
        return self.namespace.secret(TOKEN["secretName"])[TOKEN["secretKey"]]

    def call(self, port: int, path: str, token: str, body: bytes, *options: str) -> tuple[str, bytes]:
        """Call a server, and verify the name in the values. Return the headers or curl's error, and the body."""
        target = f"--connect-to ::{SERVERS['hosts'][0]}: https://{SERVERS['tlsServerName']}:{port}/{path}"
        stdin = f"{token}\n{base64.b64encode(body).decode()}\n"
        said = self.namespace.run("caller", "sh", "-c", CALL, "sh", *options, *target.split(), stdin=stdin)
        headers, _, answer = said.partition("BODY\n")
        return headers, base64.b64decode(answer)

    def http(self, method: str, path: str, token: str, body: object = None) -> Any:
        """Return the answer to a request that must succeed."""
        request = b"" if body is None else json.dumps(body).encode()
        headers, answer = self.call(HTTPS, f"v1/{path}", token, request, "--request", method)
        assert "curl:" not in headers
        assert headers.split()[1] == "200", answer
        return json.loads(answer)

    def grpc(self, method: str, token: str, fields: dict[int, str]) -> tuple[str, bytes]:
        """Call a gRPC method with a message of strings, by their field numbers."""
        message = b"".join(
            varint(number << 3 | 2) + varint(len(text)) + text.encode() for number, text in fields.items()
        )
        options = ("--http2", "--header", "Content-Type: application/grpc", "--header", "TE: trailers")
        frame = len(message).to_bytes(5) + message
        return self.call(GRPC, f"hashicorp.consul.{method}", token, frame, *options)

    def try_login(self, method: str, name: str) -> tuple[str, bytes]:
        """Log in with a ServiceAccount of the namespace."""
        bearer = self.namespace.kubectl("create", "token", name).strip()
        return self.grpc("acl.ACLService/Login", "", {1: method, 2: bearer, 6: VALUES["global"]["datacenter"]})


def varint(number: int) -> bytes:
    """Return a number as in https://protobuf.dev/programming-guides/encoding/#varints."""
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def reviewer_objects() -> list[dict[str, Any]]:
    """Return the ServiceAccount with which Consul checks logins, its token and its permissions."""
    rbac, metadata = "rbac.authorization.k8s.io", {"name": REVIEWER}
    owned = metadata | {"annotations": {"kubernetes.io/service-account.name": REVIEWER}}
    rules = [
        {"apiGroups": ["authentication.k8s.io"], "resources": ["tokenreviews"], "verbs": ["create"]},
        {"apiGroups": [""], "resources": ["serviceaccounts"], "verbs": ["get"]},
    ]
    binding = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": REVIEWER},
        "subjects": [{"kind": "ServiceAccount", "name": REVIEWER, "namespace": NAMESPACE}],
    }
    return [
        account(REVIEWER),
        {"apiVersion": "v1", "kind": "Secret", "metadata": owned, "type": "kubernetes.io/service-account-token"},
        {"apiVersion": f"{rbac}/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules},
        {"apiVersion": f"{rbac}/v1", "kind": "ClusterRoleBinding", "metadata": metadata, **binding},
    ]


@pytest.fixture(scope="module")
def chart(stack: Stack) -> Chart:
    """Return the chart's namespace, which the stack has created."""
    namespace = Consul(stack.kubeconfig, NAMESPACE)
    ca = {"secret": {"secretName": CA["secretName"], "items": [{"key": CA["secretKey"], "path": "tls.crt"}]}}
    accounts = map(account, (CONTROLLER, "web"))
    start(namespace, *reviewer_objects(), *accounts, pod("caller", IDLE, volumes={"/ca": ca}))
    return Chart(namespace)


def test_the_servers_give_nobody_the_keys_of_a_gateway(consul: Consul) -> None:
    refused = consul.run("consul-0", "curl", "--silent", "127.0.0.1:8500/v1/agent/connect/ca/leaf/gateway")
    assert ("blocked by agent configuration" in refused) is (tag_version(toolchain.CONSUL_IMAGE) < MAINTAINED)


def test_the_controller_can_log_in_and_the_selector_in_the_values_admits_nobody(chart: Chart) -> None:
    token = chart.token()
    config = chart.http("GET", "agent/self", token)["Config"]
    assert config["Datacenter"] == config["PrimaryDatacenter"] == VALUES["global"]["datacenter"]
    reviewer = chart.namespace.secret(REVIEWER)
    api = {"Host": SERVERS["k8sAuthMethodHost"], "CACert": reviewer["ca.crt"], "ServiceAccountJWT": reviewer["token"]}
    for method, selector in (
        (COMPONENT_METHOD, f'serviceaccount.name=="{CONTROLLER}"'),
        (GATEWAY_METHOD, VALUES["connectInject"]["aclBindingRuleSelector"]),
    ):
        chart.http("PUT", "acl/auth-method", token, {"Name": method, "Type": "kubernetes", "Config": api})
        rule = {"AuthMethod": method, "Selector": selector, "BindType": "service", "BindName": "${serviceaccount.name}"}
        chart.http("PUT", "acl/binding-rule", token, rule)
    assert "grpc-status: 0" in chart.try_login(COMPONENT_METHOD, CONTROLLER)[0]
    assert "Permission denied" in chart.try_login(GATEWAY_METHOD, "web")[0]
