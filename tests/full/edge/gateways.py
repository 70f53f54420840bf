"""The gateways of the stack west, partly from the examples in docs/how-to/addons/gateways.md, and calls to them."""

import re

import yaml

from tests.support.gateways import ADDRESS_HEADERS
from tests.support.mesh import CURL
from tests.support.outside import GATEWAY_ADDRESS
from tests.support.stack import PROJECT_DIR

DEPLOYMENT = "consul-public-gateway"
DOOR, VENDOR = f"{DEPLOYMENT}.west", "vendor.outside.svc.cluster.local"

_PAGE = (
    (PROJECT_DIR / "docs/how-to/addons/gateways.md").read_text().replace("billing.example.com:443", f"{VENDOR}:8080")
)
_, BETA_ROUTE, _, BETA_NAME, OUTBOUND, _, SIZE = (
    yaml.safe_load(example.replace("billing.example.com", VENDOR).replace("consul-cluster:", ""))
    for example in re.findall("```yaml(.*?)```", _PAGE, re.DOTALL)
)

SUBSETS = {name: {"Filter": f"Service.Meta.track == {name}"} for name in ("stable", "beta")}
TO_BETA = {
    "Match": {"HTTP": {"Header": [{"Name": "x-beta", "Present": True}]}},
    "Destination": {"ServiceSubset": "beta"},
}
ENTRIES = [
    {"Kind": "service-defaults", "Name": "legacy", "Protocol": "http"},
    {"Kind": "service-defaults", "Name": "web", "Protocol": "http", "LocalRequestTimeoutMs": 3600000},
    {"Kind": "service-resolver", "Name": "web", "RequestTimeout": "1h", "DefaultSubset": "stable", "Subsets": SUBSETS},
    {"Kind": "service-router", "Name": "web", "Routes": [TO_BETA]},
    *(*BETA_ROUTE, *BETA_NAME, *OUTBOUND["configEntries"]),
]
ROUTES = [
    {"service": "web"},
    {"host": "shop.example.com", "service": "web"},
    {"host": "quick.test", "service": "web", "timeoutSeconds": 2},
    {"host": "old.test", "service": "legacy"},
    {"host": "old.test", "path": "/health", "service": "web"},
    {"host": "old.test:8080", "service": "legacy"},
    {"host": "a.old.test", "path": "/ready", "service": "legacy"},
    {"host": "store.test", "path": "/open/", "service": "http-store"},
]
PUBLIC = {
    "serviceType": "LoadBalancer",
    "listeners": [
        {"port": 80, "routes": ROUTES},
        {"port": 443, "routes": ROUTES[:1], "tlsSecret": "door"},
        {"port": 5432, "service": "cart"},
    ],
}
PODS = {
    "public": {"replicas": 1, "resources": SIZE["gatewayPods"]["public"]["resources"]},
    "terminating": {"replicas": 1},
}

SEEN = ("--max-time", "25", "--insecure", "--output", "/dev/null", "--write-out", "%{http_code} %header{seen}")
SHOP, BETA = "-HHost:shop.example.com", "-Hx-beta:1"
FORGED = [f"-H{each}:10.1.1.1" for each in ADDRESS_HEADERS]


def with_gateways(settings, legacy):
    """Add both gateways to the settings of a mesh. `legacy` is the address of a web server outside the mesh."""
    return settings | {
        "apiGateways": {"public": PUBLIC},
        "terminatingGateway": OUTBOUND["terminatingGateway"] | {"legacy": {}, "cart": {}},
        "gatewayPods": PODS | {"mesh": {"replicas": 1}},
        "externalServices": OUTBOUND["externalServices"] | {"legacy": [f"{legacy}:8080"]},
        "registerServices": True,
        "configEntries": [*settings["configEntries"], *ENTRIES],
        "intentions": settings["intentions"] | {service: ["caller"] for service in ("web", "billing", "legacy")},
    }


def seen(mesh, *arguments):
    """Return the status of a request from `caller`, and what the web server has seen of the request."""
    return mesh.run("caller", *CURL, *SEEN, *arguments, check=False)


def seen_from_outside(cluster, *options):
    """Return the same for a request from outside Kubernetes to the gateway's load balancer."""
    return cluster.fleet.control_plane.run_on_network(
        ["sh", "-c", '"$@" 2>&1 || true', "sh", *CURL, "--noproxy", "*", *SEEN, GATEWAY_ADDRESS, *options]
    )


def only(address):
    """Return what the web server sees if the gateway has replaced all of the visitor's address headers."""
    return f"x-forwarded-for={address} x-real-ip={address} forwarded= x-envoy-external-address= "
