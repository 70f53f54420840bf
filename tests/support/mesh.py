"""Pods in the service mesh, with a real Envoy, and a load on them."""

import json
import re
from collections import Counter
from collections.abc import Generator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import yaml

from consul_cluster.addons.mesh.names import ENVOY_REFUSALS
from tests.support.applications import account, application, instances, workload
from tests.support.consul import Consul, wait_for
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.services import apply
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes

EXAMPLES = PROJECT_DIR / "examples" / "mesh"

CURL = ("curl", "--silent", "--show-error", "--max-time", "3")

# The Deployments that `caller` calls, by its ports. The protocol of the second is HTTP.
STORES = {5432: "store", 5433: "http-store"}
_ALL_STORES = f"--selector=app in ({','.join(STORES.values())})"

# With TCP, each call has a connection of its own, so each asks for an instance and shakes hands.
_CALL = """
    echo $$ >>/tmp/callers
    exec curl --silent --rate 10/s --max-time 10 --write-out '%{stderr}%{remote_port} %{http_code} %{errormsg}\\n' \
        --insecure "$1:$0/health?[1-1000000]" >/dev/null 2>"/tmp/calls-$0"
"""


def prepare(cluster: LocalKubernetes, namespace: str = "mesh") -> Consul:
    """Load Envoy's image. Return a namespace of the Pod Security level `restricted`."""
    cluster.load_image(toolchain.envoy_image())
    return restricted_namespace(cluster.kubeconfig, namespace)


def with_mesh(settings: dict[str, Any], *entries: dict[str, Any], **intentions: list[str]) -> dict[str, Any]:
    """Return settings with which the pods of the namespace of `prepare` may join the mesh."""
    return settings | {
        "clientNamespaces": [*settings.get("clientNamespaces", []), "mesh"],
        "registerPods": True,
        "meshNamespaces": ["mesh"],
        "envoyImage": toolchain.ENVOY_IMAGE,
        "intentions": {store: ["caller"] for store in STORES.values()} | intentions,
        "configEntries": [{"Kind": "service-defaults", "Name": "http-store", "Protocol": "http"}, *entries],
    }


def entries_of(page: str) -> list[dict[str, Any]]:
    """Return the example of `configEntries` on an add-on's page."""
    (example,) = re.findall(
        "consul-cluster:configEntries:(.*?)```", (PROJECT_DIR / "docs/how-to/addons" / page).read_text(), re.DOTALL
    )
    return yaml.safe_load(example)


def settings_of(page: str) -> dict[str, Any]:
    """Return the settings in the first example on an add-on's page."""
    example = re.findall("```yaml(.*?)```", (PROJECT_DIR / "docs/how-to/addons" / page).read_text(), re.DOTALL)[0]
    return {key.partition(":")[2]: value for key, value in yaml.safe_load(example).items()}


def healthy_proxies(consul: Consul, service: str) -> list[str]:
    """Return the pods of a service that get calls."""
    return sorted(each["Service"]["Meta"]["pod-name"] for each in instances(consul, f"{service}-sidecar-proxy"))


def envoy_metrics(namespace: Consul, pod: str) -> str:
    """Return the metrics of a pod's Envoy, in Prometheus' format."""
    return namespace.run(pod, "sh", "-c", 'curl --silent --connect-to "::$HOSTNAME:" envoy:20001/metrics')


def refusals(namespace: Consul, pod: str) -> dict[str, int]:
    """Return the metrics of a pod's Envoy that the alert about refused configurations uses, by their names."""
    metrics = envoy_metrics(namespace, pod)
    found = Counter[str]()
    for name, count in re.findall(f"^({ENVOY_REFUSALS}){{.* ([0-9]+)$", metrics, re.MULTILINE):
        found[name] += int(count)
    return dict(found)


def roll_out(namespace: Consul) -> None:
    """Replace the pods of the stores, and wait until the old ones have ended."""
    old = [f"pod/{each['metadata']['name']}" for each in namespace.objects("pods", _ALL_STORES)]
    namespace.kubectl("rollout", "restart", "deployment", *STORES.values())
    namespace.kubectl("rollout", "status", "deployment", *STORES.values(), timeout=300)
    namespace.kubectl("wait", "--for=delete", "--timeout=100s", *old)


@contextmanager
def caller_and_stores(namespace: Consul, replicas: int = 2) -> Generator[None]:
    """Run the Deployments of STORES, and the pod `caller`."""
    with running_stores(namespace, replicas), running_caller(namespace):
        yield


def running_caller(namespace: Consul) -> AbstractContextManager[None]:
    """Run the pod `caller`, which has STORES as its upstreams."""
    upstreams = ",".join(f"{name}:{port}" for port, name in STORES.items())
    return running(namespace, account("caller"), application("caller", IDLE, mesh=upstreams))


@contextmanager
def running_stores(namespace: Consul, replicas: int = 2) -> Generator[None]:
    """Run the Deployments of STORES."""
    stores = [
        workload("Deployment", application(name, port="8080", check="/health", mesh="true")) for name in STORES.values()
    ]
    spread = {"topologyKey": "kubernetes.io/hostname", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    for spec in (store["spec"] for store in stores):
        spec["replicas"] = replicas
        own = {"labelSelector": spec["selector"], "matchLabelKeys": ["pod-template-hash"]}
        spec["template"]["spec"]["topologySpreadConstraints"] = [spread | own]
    with running(namespace, *map(account, STORES.values()), *stores):
        namespace.kubectl("rollout", "status", "deployment", *STORES.values())
        yield


@contextmanager
def no_call_fails(namespace: Consul, hosts: dict[int, str] | None = None) -> Generator[None]:
    """Check that each of `counted_calls` succeeds."""
    with counted_calls(namespace, hosts) as found:
        yield
    assert found.keys() == {f"{port} 200" for port in hosts or STORES}, found
    assert {*refusals(namespace, "caller").values()} == {0}


@contextmanager
def counted_calls(namespace: Consul, hosts: dict[int, str] | None = None) -> Generator[Counter[str]]:
    """Let `caller` call each store, or each host at its port, 10 times a second. Count the answers at the end."""
    hosts, found = hosts or dict.fromkeys(STORES, "127.0.0.1"), Counter[str]()

    def answers() -> Counter[str]:
        files = (namespace.run("caller", "cat", f"/tmp/calls-{port}") for port in hosts)  # noqa: S108
        return Counter(line.strip() for file in files for line in file.split("\n")[:-1])

    namespace.run("caller", "sh", "-c", "rm -f /tmp/call*")
    for port, host in hosts.items():
        namespace.run("caller", "sh", "-c", 'sh -c "$0" "$@" >/dev/null 2>&1 &', _CALL, str(port), host)
    try:
        wait_for("first calls", lambda: len(answers()) >= len(hosts))
        yield found
        made = answers().total()
        wait_for("last calls", lambda: answers().total() > made + 20)
    finally:
        namespace.run("caller", "sh", "-c", "kill $(cat /tmp/callers)")
    found.update(answers())
    print(found)


def one_of(mesh: Consul, name: str) -> dict[str, Any]:
    return mesh.objects("pods", f"--selector=app={name}")[0]


def call(mesh: Consul, caller: str, url: str) -> str:
    return mesh.run(caller, *CURL, url, check=False)


@contextmanager
def running_examples(namespace: Consul) -> Generator[None]:
    """Run the pods of examples/mesh, and `outsider`, which is not in the mesh."""
    with running(namespace, pod("outsider", IDLE)), running_example(namespace, "mesh"):
        yield


@contextmanager
def running_example(namespace: Consul, path: str) -> Generator[None]:
    """Run the Deployments of a file or a folder below examples/."""
    files = f"--filename={EXAMPLES.parent / path}"
    namespace.kubectl("apply", files)
    try:
        namespace.kubectl("rollout", "status", "deployments")
        yield
    finally:
        namespace.kubectl("delete", files, "--cascade=foreground")


def example(path: str) -> list[dict[str, Any]]:
    """Return the objects in a file below examples/."""
    return [*yaml.safe_load_all((EXAMPLES.parent / path).read_text())]


def start(namespace: Consul, *objects: dict[str, Any]) -> None:
    """Apply objects, and wait until their pods are ready. Unlike `running`, leave them in the namespace."""

    def names(*kinds: str) -> list[str]:
        return [f"{item['kind']}/{item['metadata']['name']}" for item in objects if item["kind"] in kinds]

    apply(namespace, *objects)
    if pods := names("Pod"):
        namespace.kubectl("wait", "--for=condition=Ready", "--timeout=100s", *pods)
    if workloads := names("Deployment", "StatefulSet"):
        namespace.kubectl("rollout", "status", *workloads)


def rules(name: str, *entries: dict[str, Any]) -> dict[str, Any]:
    """Return a team's ConfigMap with config entries."""
    metadata = {"name": name, "labels": {"consul-cluster/rules": "true"}}
    data = {f"entry-{index}": json.dumps(entry) for index, entry in enumerate(entries)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def allowing(service: str, caller: str) -> dict[str, Any]:
    return {"Kind": "service-intentions", "Name": service, "Sources": [{"Name": caller, "Action": "allow"}]}


def wait_for_event(namespace: Consul, name: str, text: str) -> None:
    """Wait until an Event of a team's ConfigMap has a text."""
    wait_for(text, lambda: text in namespace.kubectl("describe", "configmap", name).partition("Events:")[2])


def pods_of_syncs(consul: Consul) -> list[dict[str, Any]]:
    return consul.objects(
        "pods", "--selector=app.kubernetes.io/name in (consul-sync,consul-mesh-sync,consul-rules-sync)"
    )


def service_of(app: str, port: int = 8080) -> dict[str, Any]:
    spec = {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": port}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": app}, "spec": spec}


def wait_for_answers(namespace: Consul) -> None:
    """Wait until each store answers `caller`."""
    for port, store in STORES.items():
        command = (*CURL, "--fail", f"127.0.0.1:{port}/health")
        wait_for(f"answer of {store}", lambda command=command: namespace.run("caller", *command), 120)
