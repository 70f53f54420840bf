"""The setting `chartNamespace`: a pod makes the calls of HashiCorp's Helm chart, with the values of the values file.

The chart's own programs do not run. The calls are those of consul-k8s 1.9.11: control-plane/subcommand/server-acl-init,
control-plane/api-gateway and control-plane/subcommand/connect-init.
"""

import base64
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from consul_cluster.basics.consul_versions import MAINTAINED
from consul_cluster.basics.image_references import tag_version
from tests.support.applications import account, tried
from tests.support.chart_values import chart_values
from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, pod, running
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import PROJECT_DIR, Stack
from tools import toolchain

NAMESPACE = "consul-gateways"
VALUES = chart_values(E2E_NAMESPACE)
SERVERS, PREFIX = VALUES["externalServers"], VALUES["global"]["name"]
HTTPS, GRPC = SERVERS["httpsPort"], SERVERS["grpcPort"]
CA, TOKEN = VALUES["global"]["tls"]["caCert"], VALUES["global"]["acls"]["bootstrapToken"]

COMPONENT_METHOD, GATEWAY_METHOD = f"{PREFIX}-k8s-component-auth-method", f"{PREFIX}-k8s-auth-method"
REVIEWER, CONTROLLER, GATEWAY, NODE = f"{PREFIX}-auth-method", f"{PREFIX}-connect-injector", "edge", "node-1-virtual"
CONTROLLER_RULES = 'acl = "write"\nmesh = "write"\n' + "".join(
    f'{kind}_prefix "" {{ policy = "write" }}\n' for kind in ("node", "service")
)
GATEWAY_RULES = f'mesh = "read"\nnode_prefix "" {{ policy = "read" }}\nservice "{GATEWAY}" {{ policy = "write" }}\n'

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

    def login(self, method: str, name: str) -> str:
        """Return the token from a login that must succeed."""
        headers, answer = self.try_login(method, name)
        assert "grpc-status: 0" in headers
        _accessor, secret = re.findall(rb"[0-9a-f-]{36}", answer)
        return secret.decode()

    def bind(self, token: str, method: str, name: str, selector: str, rules: str) -> None:
        """Give the logins that match a selector a role with these rules."""
        self.http("PUT", "acl/policy", token, {"Name": name, "Rules": rules})
        self.http("PUT", "acl/role", token, {"Name": name, "Policies": [{"Name": name}]})
        rule = {"AuthMethod": method, "Selector": selector, "BindType": "role", "BindName": name}
        self.http("PUT", "acl/binding-rule", token, rule)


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
def chart(stack: Stack) -> Iterator[Chart]:
    """Yield the chart's namespace, which the stack has created. Its servers give nobody the keys of a gateway."""
    consul, namespace = Consul(stack.kubeconfig, E2E_NAMESPACE), Consul(stack.kubeconfig, NAMESPACE)
    ca = {"secret": {"secretName": CA["secretName"], "items": [{"key": CA["secretKey"], "path": "tls.crt"}]}}
    # Without other logins, only this setting lets the servers call Kubernetes' API.
    with stack.configured(stack.settings | {"chartNamespace": NAMESPACE, "registerPods": False}):
        stack.up()
        leaf = "127.0.0.1:8500/v1/agent/connect/ca/leaf/gateway"
        refused = consul.run("consul-0", "curl", "--silent", leaf)
        assert ("blocked by agent configuration" in refused) is (tag_version(toolchain.CONSUL_IMAGE) < MAINTAINED)
        accounts = map(account, (CONTROLLER, GATEWAY, "web"))
        with running(namespace, *reviewer_objects(), *accounts, pod("caller", IDLE, volumes={"/ca": ca})):
            yield Chart(namespace)
    stack.up()
    namespace.kubectl("delete", "namespace", NAMESPACE)


@pytest.fixture(scope="module")
def installed(chart: Chart, stack: Stack) -> Iterator[Chart]:
    """Make the calls of the chart's ACL Job, and those of its controller for one gateway."""
    token = chart.token()
    assert "grpc-status: 0" in chart.grpc("dataplane.DataplaneService/GetSupportedDataplaneFeatures", token, {})[0]
    config = chart.http("GET", "agent/self", token)["Config"]
    assert config["Datacenter"] == config["PrimaryDatacenter"] == VALUES["global"]["datacenter"]
    reviewer = chart.namespace.secret(REVIEWER)
    api = {"Host": SERVERS["k8sAuthMethodHost"], "CACert": reviewer["ca.crt"], "ServiceAccountJWT": reviewer["token"]}
    for method in (COMPONENT_METHOD, GATEWAY_METHOD):
        chart.http("PUT", "acl/auth-method", token, {"Name": method, "Type": "kubernetes", "Config": api})
    selector = VALUES["connectInject"]["aclBindingRuleSelector"]
    rule = {"AuthMethod": GATEWAY_METHOD, "Selector": selector, "BindType": "service"}
    chart.http("PUT", "acl/binding-rule", token, rule | {"BindName": "${serviceaccount.name}"})
    chart.bind(token, COMPONENT_METHOD, CONTROLLER, f'serviceaccount.name=="{CONTROLLER}"', CONTROLLER_RULES)

    controller = chart.login(COMPONENT_METHOD, CONTROLLER)
    selector = f'serviceaccount.name=="{GATEWAY}" and serviceaccount.namespace=="{NAMESPACE}"'
    chart.bind(controller, GATEWAY_METHOD, GATEWAY, selector, GATEWAY_RULES)
    listener = {"Name": "http", "Port": 8080, "Protocol": "http"}
    chart.http("PUT", "config", controller, {"Kind": "api-gateway", "Name": GATEWAY, "Listeners": [listener]})
    address = chart.namespace.address("caller")
    service = {"Kind": "api-gateway", "ID": "caller", "Service": GATEWAY, "Address": address}
    node = {"Node": NODE, "Address": address, "NodeMeta": {"synthetic-node": "true"}}
    chart.http("PUT", "catalog/register", controller, node | {"Service": service})
    yield chart

    consul = Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])
    chart.http("PUT", "catalog/deregister", consul.token, {"Node": NODE})
    consul.consul("config", "delete", "-kind=api-gateway", f"-name={GATEWAY}")
    for kind, names in (
        ("auth-method", (COMPONENT_METHOD, GATEWAY_METHOD)),
        ("role", (CONTROLLER, GATEWAY)),
        ("policy", (CONTROLLER, GATEWAY)),
    ):
        for name in names:
            consul.consul("acl", kind, "delete", f"-name={name}")


def test_a_gateway_can_start(installed: Chart) -> None:
    """A gateway can log in, find its registration, and get the parameters for Envoy."""
    token = installed.login(GATEWAY_METHOD, GATEWAY)
    services = installed.http("GET", f"catalog/node-services/{NODE}", token)["Services"]
    assert [service["ID"] for service in services] == ["caller"]
    proxy = {2: NODE, 6: "caller"}
    headers, answer = installed.grpc("dataplane.DataplaneService/GetEnvoyBootstrapParams", token, proxy)
    assert "grpc-status: 0" in headers
    assert GATEWAY.encode() in answer


def test_the_selector_in_the_values_gives_no_service_account_a_token(installed: Chart) -> None:
    assert "Permission denied" in installed.try_login(GATEWAY_METHOD, "web")[0]


def test_the_policy_keeps_the_controllers_name_to_the_charts_namespace(chart: Chart, consul: Consul) -> None:
    def refused(namespace: Consul, manifest: dict[str, Any]) -> bool:
        return "are reserved" in tried(namespace, manifest, name=manifest["metadata"]["name"])

    policy = ("--filename", str(PROJECT_DIR / "examples" / "official-chart" / "reserved-names.yaml"))
    consul.kubectl("apply", *policy)
    try:
        wait_for("refusal", lambda: refused(consul, account(CONTROLLER)))
        assert refused(consul, account("web", **{"consul.hashicorp.com/service-name": CONTROLLER}))
        assert not refused(consul, account("web"))
        assert not refused(chart.namespace, account(f"{PREFIX}-other"))
    finally:
        consul.kubectl("delete", *policy)
