"""The traffic through the gateways: docs/how-to/addons/gateways.md."""

import json
import re
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from tests.support.applications import account, application
from tests.support.consul import Consul, ready, wait_for
from tests.support.faults import Scene
from tests.support.gateways import ADDRESS_HEADERS, echo, tls_secret
from tests.support.mesh import CURL, prepare, with_mesh
from tests.support.outside import GATEWAY_ADDRESS, Outside
from tests.support.pods import IDLE, running
from tests.support.program_pods import named
from tests.support.services import apply
from tests.support.sites import explained
from tests.support.stack import PROJECT_DIR, Stack
from tools.bench.usage import next_usage

NAMESPACE, DEPLOYMENT = "traffic", "consul-public-gateway"
DOOR, VENDOR = f"{DEPLOYMENT}.{NAMESPACE}", "vendor.tracing.svc.cluster.local"

_PAGE = (
    (PROJECT_DIR / "docs/how-to/addons/gateways.md").read_text().replace("billing.example.com:443", f"{VENDOR}:8080")
)
_, BETA_ROUTE, _, BETA_NAME, OUTBOUND, _, SIZE = (
    yaml.safe_load(example.replace("billing.example.com", VENDOR).replace("consul-cluster:", ""))
    for example in re.findall("```yaml(.*?)```", _PAGE, re.DOTALL)
)
RESOURCES = SIZE["gatewayPods"]["public"]["resources"]

SUBSETS = {name: {"Filter": f"Service.Meta.track == {name}"} for name in ("stable", "beta")}
TO_BETA = {
    "Match": {"HTTP": {"Header": [{"Name": "x-beta", "Present": True}]}},
    "Destination": {"ServiceSubset": "beta"},
}
ENTRIES = [
    {
        "Kind": "service-defaults",
        "Name": "web",
        "Protocol": "http",
        "LocalRequestTimeoutMs": 3600000,
        "MaxInboundConnections": 5120,
    },
    {"Kind": "service-resolver", "Name": "web", "RequestTimeout": "1h", "DefaultSubset": "stable", "Subsets": SUBSETS},
    {"Kind": "service-router", "Name": "web", "Routes": [TO_BETA]},
    *(*BETA_ROUTE, *BETA_NAME, *OUTBOUND["configEntries"]),
]
ROUTES = [
    {"service": "web"},
    {"host": "shop.example.com", "service": "web"},
    {"host": "quick.test", "service": "web", "timeoutSeconds": 2},
]
PUBLIC = {
    "serviceType": "LoadBalancer",
    "listeners": [{"port": 80, "routes": ROUTES}, {"port": 443, "routes": ROUTES[:1], "tlsSecret": "billing-ca"}],
}

SEEN = ("--max-time", "25", "--insecure", "--output", "/dev/null", "--write-out", "%{http_code} %header{seen}")
SHOP, BETA = "-HHost:shop.example.com", "-Hx-beta:1"
FORGED = [f"-H{each}:10.1.1.1" for each in ADDRESS_HEADERS]

# 100 times 50 requests, each with a connection of its own. Two cores make all handshakes, so they begin slowly.
_CROWD = """
for _ in $(seq 100); do
    curl -sk --no-progress-meter --http1.1 --parallel --parallel-immediate --max-time 160 \
        --write-out '%{http_code}\\n' $(yes "https://$0/130" | head -n 50) &
    sleep 0.8
done
wait
"""


@pytest.fixture(scope="module")
def mesh(cluster):
    return prepare(cluster)


@pytest.fixture(scope="module")
def gated(cluster, mesh, tmp_path_factory):
    """Yield a stack with both gateways, while two pods of `web`, `caller` and a vendor's HTTPS API run."""
    stack = Stack(tmp_path_factory.mktemp("traffic"), kubeconfig=cluster.kubeconfig)
    own, outside = Consul(cluster.kubeconfig, NAMESPACE), Consul(cluster.kubeconfig, "tracing")
    secret = tls_secret("billing-ca", VENDOR)
    for namespace in (own, outside):
        apply(namespace, named("Namespace", namespace.namespace), secret)
    vendor = named("Service", "vendor", spec={"selector": {"app": "vendor"}, "ports": [{"port": 8080}]})
    base = {"environment": "development", "storageNodes": own.nodes(), "namespace": NAMESPACE, "createNamespace": False}
    base |= OUTBOUND | {
        "apiGateways": {"public": PUBLIC},
        "envoyResources": {"limits": {"memory": "512Mi"}, "requests": {"memory": "48Mi"}},
    }
    stack.configure(with_mesh(base, *ENTRIES, web=["caller"], billing=["caller"]))
    webs = [echo(track, "web", port="8080", mesh="true", meta=f"track={track}") for track in SUBSETS]
    caller = application("caller", IDLE, mesh="true", upstreams="web:80, billing:80")
    apply(outside, account("vendor"), echo("vendor", "vendor", tls="billing-ca"), vendor)
    stack.up()
    with running(mesh, account("web"), account("caller"), *webs, caller):
        wait_for("answers", lambda: all(seen(mesh, url).startswith("200") for url in (DOOR, "billing")))
        yield stack


@pytest.fixture
def scene(cluster, gated):
    """Yield the scene. The next update undoes the changes of a test."""
    with gated.configured(gated.settings):
        yield Scene.now(cluster, gated, Consul(gated.kubeconfig, NAMESPACE, gated.outputs()["managementToken"]))


def seen(mesh, *arguments):
    return mesh.run("caller", *CURL, *SEEN, *arguments, check=False)


def gateway_pods(scene):
    return [*filter(ready, scene.consul.objects("pods", f"--selector=app.kubernetes.io/name={DEPLOYMENT}"))]


def test_visitors_and_callers_in_the_mesh_get_the_same_subsets(scene, mesh):
    for target in (["web"], [DOOR, SHOP]):
        assert seen(mesh, *target).startswith("200 stable")
        assert seen(mesh, *target, BETA).startswith("200 beta")
    assert "ignores the service-router of web" in scene.stack.preview("--expect-no-changes")
    assert "does not apply here" in explained(scene.stack, "public_gateway")


def test_a_route_has_the_time_out_of_its_service_or_its_own(scene, mesh):
    assert seen(mesh, f"{DOOR}/18").startswith("200")
    assert seen(mesh, f"{DOOR}/18", SHOP, BETA).startswith("200")
    chosen = ("-Hx-envoy-upstream-rq-timeout-ms:60000", *FORGED)
    assert seen(mesh, f"{DOOR}/18", "-HHost:quick.test", "--max-time", "5", *chosen).startswith("504")
    assert "FAIL  time-out    the time-out for web is 2 s" in explained(
        scene.stack, "public_gateway", "web", check=False
    )


def test_an_https_api_gets_its_own_host(scene, mesh):
    assert seen(mesh, "billing").startswith(f"200 vendor :authority={VENDOR}")
    explained(scene.stack, "mesh/caller", "billing")


@pytest.mark.parametrize(
    ("entry", "url", "answer", "asked", "finding"),
    [
        ("service-splitter/web", DOOR, "503", ("public_gateway", "web"), "FAIL  router"),
        ("service-defaults/billing", "billing", ":authority=billing", ("mesh/caller", "billing"), "FAIL  host"),
    ],
)
def test_explain_finds_a_missing_entry(scene, mesh, entry, url, answer, asked, finding):
    before = scene.consul.api(f"config/{entry}")
    scene.consul.api(f"config/{entry}", "--request", "DELETE")
    wait_for("wrong answer", lambda: answer in seen(mesh, url), 20)
    said = explained(scene.stack, *asked, check=False)
    scene.consul.api("config", "--request", "PUT", "--data", json.dumps(before))
    assert finding in said
    wait_for("right answer", lambda: answer not in seen(mesh, url), 20)


def test_a_visitor_cannot_choose_its_address(scene, mesh):
    def only(address):
        return f"x-forwarded-for={address} x-real-ip={address} forwarded= x-envoy-external-address= "

    def from_outside(*options):
        return machine.run_on_network(
            ["sh", "-c", '"$@" 2>&1 || true', "sh", *CURL, "--noproxy", "*", *SEEN, GATEWAY_ADDRESS, *options]
        )

    for request in ([f"https://{DOOR}"], [DOOR, *FORGED], [DOOR, SHOP, BETA, *FORGED]):
        assert seen(mesh, *request).strip().endswith(f"{only(mesh.address('caller'))}x-original-forwarded-for=")

    # A load balancer sends the packets to a node that has a pod.
    machine, outside = scene.cluster.fleet.control_plane, Outside(scene.cluster).address
    machine.run_on_network(
        ["ip", "route", "replace", GATEWAY_ADDRESS, "via", gateway_pods(scene)[0]["status"]["hostIP"]]
    )
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": GATEWAY_ADDRESS}]}}})
    scene.consul.kubectl("patch", "service", DEPLOYMENT, "--subresource=status", f"--patch={status}")
    wait_for("address", lambda: only(outside) in from_outside(*FORGED))

    scene.update(apiGateways={"public": PUBLIC | {"trustedProxies": [outside]}})
    forwarded = "10.1.1.1,198.51.100.7"
    assert f"{only('198.51.100.7')}x-original-forwarded-for={forwarded}" in from_outside(
        f"-HX-Forwarded-For:{forwarded}"
    )
    assert "timed out" in seen(mesh, DOOR, "--max-time", "3").lower()


def test_one_pod_holds_5000_connections(scene, mesh):
    def all_open():
        ask = ("curl", "--silent", "--unix-socket", "admin.sock", "envoy/stats?filter=local_app.upstream_rq_active$")
        sidecar = next(each["spec"]["initContainers"][0]["name"] for each in mesh.objects("pods", "--selector=app=web"))
        assert mesh.kubectl("exec", "stable", f"--container={sidecar}", "--", *ask).split()[-1] == "5000"
        return True

    scene.update(gatewayPods={"public": {"replicas": 1, "resources": RESOURCES}})
    (gateway,) = gateway_pods(scene)
    with ThreadPoolExecutor() as pool:
        crowd = pool.submit(
            mesh.kubectl, "exec", "caller", "--", "sh", "-c", _CROWD, gateway["status"]["podIP"], timeout=300
        )
        time.sleep(80)
        wait_for("5000 open requests", all_open)
        for namespace, name in ((scene.consul, gateway["metadata"]["name"]), (mesh, "stable")):
            print(f"the Envoy of {name} has {next_usage(namespace, 'consul-envoy')[name].mib:.0f} MiB")
        assert Counter(crowd.result().split()) == {"200": 5000}
