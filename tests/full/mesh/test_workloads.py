"""Workloads get the results of docs/how-to/addons/workloads.md, and `consul-cluster explain` names what fails."""

import json
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
import yaml

from tests.support.applications import account, application, instances, tried, workload
from tests.support.consul import Consul, server_names, wait_for
from tests.support.mesh import CURL, healthy_proxies, prepare, with_mesh
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, running
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.sites import BLIP, UNREADY, explained, http_probe, site
from tests.support.stack import PROJECT_DIR, Stack
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "consul"
PAGE = (PROJECT_DIR / "docs/how-to/addons/workloads.md").read_text()
UPSTREAMS = {"api": 9000, "slow": 9001, "db-0": 9003, "closed": 9004}
RESOURCES = {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"cpu": "400m", "memory": "64Mi"}}

in_and_outside_the_mesh = pytest.mark.parametrize("meshed", ["true", "false"], ids=["mesh", "plain"])


@pytest.fixture(scope="module")
def mesh(cluster: LocalKubernetes) -> Consul:
    return prepare(cluster)


@pytest.fixture(scope="module")
def stack(cluster: LocalKubernetes, mesh: Consul, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack with the manual's config entries, while `caller` runs."""
    stack = Stack(tmp_path_factory.mktemp("workloads"), kubeconfig=cluster.kubeconfig)
    examples = re.findall("consul-cluster:configEntries:(.*?)```", PAGE, re.DOTALL)
    entries = [entry for example in examples for entry in yaml.safe_load(example.replace("reports", "slow"))]
    settings = {key: E2E_DEVELOPMENT[key] for key in ("environment", "storageNodes")}
    allowed = {name: ["caller"] for name in ("api", "slow", "db")}
    stack.configure(with_mesh(settings | {"registrationResources": RESOURCES}, *entries, **allowed))
    caller = application("caller", IDLE, mesh=",".join(f"{name}:{port}" for name, port in UPSTREAMS.items()))
    with stack.updated(NAMESPACE), running(mesh, account("caller"), account("api"), caller):
        yield stack


@pytest.fixture
def consul(stack: Stack) -> Consul:
    consul = Consul(stack.kubeconfig, NAMESPACE, stack.outputs()["managementToken"])
    consul.wait_healthy()
    return consul


def healthy(consul: Consul, service: str = "api") -> list[str]:
    return sorted({each["Service"]["Meta"]["pod-name"] for each in instances(consul, service)})


def answers(mesh: Consul, upstream: str) -> set[str]:
    return {*mesh.run("caller", *CURL, f"127.0.0.1:{UPSTREAMS[upstream]}/[1-20]").split()}


def dns_lookup(stack: Stack, service: str) -> str:
    """Return a command that succeeds if the service's name resolves."""
    address = stack.outputs()["dnsAddress"].removesuffix(":53")
    return f"timeout 2 nslookup -type=a {service}.service.consul. {address} | grep -q ^Name"


@in_and_outside_the_mesh
def test_an_unready_pod_gets_no_calls(stack: Stack, mesh: Consul, consul: Consul, meshed: str) -> None:
    with running(mesh, *(site(name, http_probe("/ready"), "api", port="http", mesh=meshed) for name in "ab")):
        wait_for("two instances", lambda: healthy(consul) == ["a", "b"])
        assert "is a healthy instance of api" in explained(stack, "mesh/b")
        mesh.run("b", "touch", UNREADY)
        mesh.kubectl("wait", "--for=condition=Ready=false", "pod/b")
        wait_for("critical instance", lambda: healthy(consul) == ["a"], 10)
        reason = "consul-mesh-node-.* not ready" if meshed == "true" else "consul-client-.* 503"
        assert re.search(f"FAIL  check .* at {reason}", explained(stack, "mesh/b", check=False))
        if meshed == "true":
            assert answers(mesh, "api") == {"a"}
            assert "1 of the 2 instances of api" in explained(stack, "mesh/caller", "api")
        else:
            assert "api is not in the mesh" in explained(stack, "mesh/caller", "api", check=False)
        mesh.run("b", "rm", UNREADY)
        wait_for("two instances", lambda: healthy(consul) == ["a", "b"])


@in_and_outside_the_mesh
def test_a_check_has_the_headers_and_the_tolerance_of_its_probe(
    stack: Stack, mesh: Consul, consul: Consul, meshed: str
) -> None:
    pods = [
        site("host", http_probe("/host", "shop.test"), "api", port="8080", check="/host", mesh=meshed),
        site("late", http_probe("/wait/3", timeoutSeconds=5), "api", port="8080", check="/wait/3", mesh=meshed),
        # Kubernetes probes so rarely that the check gets the one bad answer.
        site(
            "blip",
            http_probe("/ready", periodSeconds=30),
            port="8080",
            check="/ready" if meshed == "true" else "",
            mesh=meshed,
        ),
    ]
    with running(mesh, account("blip"), *pods):
        wait_for("instances", lambda: healthy(consul) == ["host", "late"] and healthy(consul, "blip"))
        lookups = f"for _ in $(seq 30); do {dns_lookup(stack, 'blip')} || echo missing; sleep 0.25; done"
        assert mesh.run("blip", "sh", "-c", f"touch {BLIP}; {lookups}; [ ! -e {BLIP} ]") == ""


def test_a_service_account_of_the_official_chart_names_its_service(stack: Stack, mesh: Consul, consul: Consul) -> None:
    named = account("prod-cart", **{"consul.hashicorp.com/service-name": "cart"})
    with running(mesh, named, site("cart", None, "prod-cart", port="http", mesh="true")):
        wait_for("instance", lambda: healthy_proxies(consul, "cart"))
        assert "service cart, by the annotation consul.hashicorp.com/service-name" in explained(stack, "mesh/cart")
    assert instances(consul, "cart", "") == []


@pytest.mark.usefixtures("stack")
def test_a_setting_fits_the_sidecar_into_a_limit_range(mesh: Consul) -> None:
    rules = {"min": RESOURCES["requests"], "max": RESOURCES["limits"], "maxLimitRequestRatio": {"cpu": "8"}}
    limits = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "limits"}}
    made = application("api", port="80")
    made["spec"]["containers"][0]["resources"] = RESOURCES
    with running(mesh, limits | {"spec": {"limits": [{"type": "Container", **rules}]}}):
        wait_for("LimitRange", lambda: "maximum cpu usage" in tried(mesh, application("api", mesh="true")))
        assert tried(mesh, made) == "pod/tried created (server dry run)\n"


@in_and_outside_the_mesh
@pytest.mark.usefixtures("stack")
@pytest.mark.parametrize("options", [[], ["--server-side"]], ids=["client", "server"])
def test_a_pod_can_be_applied_again(mesh: Consul, meshed: str, options: list[str]) -> None:
    made = application("api", port="8080", mesh=meshed)
    first = made["spec"]["containers"][0] | {"name": "first", "command": ["true"]}
    made["spec"] |= {"initContainers": [first], "volumes": [{"name": "own", "emptyDir": {}}]}
    try:
        for _ in range(2):
            mesh.kubectl("apply", *options, "--filename=-", stdin=json.dumps(made))
        (pod,) = mesh.objects("pods", "--selector=app=api")
        assert pod["spec"]["terminationGracePeriodSeconds"] == 30
    finally:
        mesh.kubectl("delete", "pod", "api")


def test_the_manuals_entries_reach_one_member_of_a_stateful_set(stack: Stack, mesh: Consul, consul: Consul) -> None:
    members = workload("StatefulSet", site("db", port="http", mesh="true"))
    members["spec"] |= {"replicas": 2, "podManagementPolicy": "Parallel"}
    with running(mesh, account("db"), members):
        wait_for("both members", lambda: healthy_proxies(consul, "db") == ["db-0", "db-1"])
        wait_for("answers of the first member alone", lambda: answers(mesh, "db-0") == {"db-0"})
        assert "caller => db allows the connection" in explained(stack, "mesh/caller", "db-0")
        assert "What to do: Add db-0:PORT" in explained(stack, "mesh/db-1", "db-0", check=False)


def test_explain_names_the_first_step_that_fails(stack: Stack, mesh: Consul, consul: Consul) -> None:
    def failed(*arguments: str) -> str:
        *_, step, _, remedy = explained(stack, *arguments, check=False).splitlines()
        assert remedy.startswith("What to do: ")
        return " ".join(step.split())

    cut_off = {"podSelector": {"matchLabels": {"app": "closed"}}, "policyTypes": ["Egress"]}
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
    closed, migrated = site("closed", port="http"), application("api")
    # Until the network knows the new pod, it may let packets pass.
    closed["spec"]["initContainers"] = [migrated["spec"]["containers"][0] | {"name": "wait", "command": ["sleep", "3"]}]
    migrated["metadata"]["annotations"] = {"consul.hashicorp.com/connect-inject": "true"}
    command = site(
        "command", {"exec": {"command": ["test", "!", "-e", UNREADY]}, "periodSeconds": 1}, "api", port="http"
    )
    elsewhere = Consul(stack.kubeconfig, "default")
    with (
        running(mesh, policy | {"spec": cut_off}, account("closed"), closed, migrated, command),
        running(elsewhere, application("default", port="8080")),
    ):
        mesh.run("command", "touch", UNREADY)
        assert failed("mesh/api").startswith("FAIL annotation consul.hashicorp.com/connect-inject")
        assert failed("default/default") == "FAIL sidecar the namespace default is not in clientNamespaces"
        assert failed("mesh/closed").startswith("FAIL login the pod has no token")
        mesh.kubectl("wait", "--for=condition=Ready=false", "pod/command")
        assert failed("mesh/command").endswith("gets traffic, but Kubernetes says: Running, not ready")
        assert failed("mesh/caller") == "FAIL check the pod has no port, and accepts no connections"
        assert failed("mesh/caller", "other").startswith("FAIL upstream other is not in the annotation")
        assert "Check the name: other has no healthy instance" in explained(stack, "mesh/caller", "other", check=False)
        assert failed("mesh/caller", "closed") == "FAIL intention no intention allows caller to connect to closed"
        assert failed("mesh/caller", "slow").startswith("FAIL endpoints 0 of the 0 instances of slow")
    assert "There is no pod mesh/api" in explained(stack, "mesh/api", check=False)


def test_in_the_mesh_a_command_counts_unless_a_check_replaces_it(stack: Stack, mesh: Consul, consul: Consul) -> None:
    probe = {"exec": {"command": ["test", "!", "-e", UNREADY]}, "periodSeconds": 1}
    pods = [
        site(name, probe, "api", port="http", mesh="true", **own) for name, own in (("a", {}), ("b", {"check": "tcp"}))
    ]
    with running(mesh, *pods):
        wait_for("two instances", lambda: healthy(consul) == ["a", "b"])
        for name in "ab":
            mesh.run(name, "touch", UNREADY)
        mesh.kubectl("wait", "--for=condition=Ready=false", "pod/a", "pod/b")
        time.sleep(6)
        assert answers(mesh, "api") == {"b"}
        assert "remove the annotation consul-cluster/check" in explained(stack, "mesh/b", check=False)


def test_explain_names_the_check_that_fails_in_the_mesh(stack: Stack, mesh: Consul, consul: Consul) -> None:
    with running(mesh, site("a", None, "api", port="http", mesh="true", check="/ready")):
        wait_for("instance", lambda: healthy(consul))
        mesh.run("a", "touch", UNREADY)
        wait_for("critical instance", lambda: not healthy(consul))
        assert "fails: consul-cluster/check = /ready" in explained(stack, "mesh/a", check=False)


def test_the_instance_of_a_dead_pod_ends(cluster: LocalKubernetes, mesh: Consul, consul: Consul) -> None:
    with running(mesh, site("a", None, "api", port="http", mesh="true")):
        wait_for("instance", lambda: healthy(consul))
        faults.freeze(cluster, mesh.namespace, "a", "consul-register")
        mesh.kubectl("delete", "pod", "a", "--force", "--grace-period=0")
        wait_for("critical instance", lambda: not healthy_proxies(consul, "api"), 5)
        wait_for("end of the instance", lambda: "api" not in consul.consul("catalog", "services"), 45)


def test_status_reports_a_missing_service_of_the_mesh(stack: Stack, mesh: Consul) -> None:
    mesh.kubectl("delete", "service", "consul-mesh-pods")
    said = consul_cluster(stack, "status", stack.name, check=None)
    stack.pulumi("up", "--yes", "--skip-preview", "--refresh")
    assert "The Service mesh/consul-mesh-pods is missing" in said
    assert "is missing" not in consul_cluster(stack, "status", stack.name, check=None)


def test_maintenance_in_the_mesh(stack: Stack, mesh: Consul, consul: Consul) -> None:
    with running(mesh, *(site(name, None, "api", port="http", mesh="true") for name in "ab")):
        consul_cluster(stack, "maint", stack.name, "mesh/a", "--enable", "--reason", "repair")
        assert re.search("in maintenance at .*: repair", explained(stack, "mesh/a", check=False))
        assert (healthy(consul), answers(mesh, "api")) == (["b"], {"b"})
        consul_cluster(stack, "maint", stack.name, "mesh/a", "--disable")
        wait_for("both pods", lambda: answers(mesh, "api") == {"a", "b"})
    assert "has no pod mesh/a" in consul_cluster(stack, "maint", stack.name, "mesh/a", "--enable", check=False)


def test_maintenance_moves_with_the_instance(stack: Stack, mesh: Consul, consul: Consul) -> None:
    (example,) = re.findall("```sh\n([^`]*consul maint.*?)```", PAGE, re.DOTALL)

    def maintain(option: str) -> str:
        """Run the manual's command, and return the client."""
        (entry,) = wait_for("one registration", lambda: len(found := instances(consul, "api", "")) == 1 and found)
        script = example.replace("-enable -reason repair", option).replace("CLIENT", entry["Node"]["Node"])
        script = script.replace("INSTANCE", entry["Service"]["ID"])
        subprocess.run(["bash", "-euo", "pipefail", "-c", script], env=stack.environment, check=True, timeout=60)
        return entry["Node"]["Node"]

    def clients() -> list[str]:
        assert not instances(consul, "api")
        return [each["Node"]["Node"] for each in instances(consul, "api", "")]

    with running(mesh, site("a", None, "api", port="http")):
        wait_for("instance", lambda: healthy(consul))
        client = maintain("-enable -reason repair")
        wait_for("maintenance", lambda: not healthy(consul))
        consul.kubectl("delete", "pod", client, "--wait=false")
        for moved in (lambda found: client not in found, lambda found: found == [client]):
            deadline = time.monotonic() + 120
            while not moved(clients()):
                assert time.monotonic() < deadline
        assert f"in maintenance at {client}: repair" in explained(stack, "mesh/a", check=False)
        maintain("-disable")
        wait_for("instance", lambda: healthy(consul))


def test_names_resolve_while_servers_are_away(
    cluster: LocalKubernetes, stack: Stack, mesh: Consul, consul: Consul
) -> None:
    lookup = dns_lookup(stack, "api")
    with running(mesh, site("a", None, "api", port="http")), ExitStack() as thaw:
        wait_for("name", lambda: mesh.run("a", "sh", "-c", f"{lookup} && echo found"))
        for server in server_names(3):
            faults.freeze(cluster, NAMESPACE, server)
            thaw.callback(faults.thaw, cluster, NAMESPACE, server)
        # Longer than the clients trust a token, and than gossip needs to find the servers dead.
        assert mesh.run("a", "sh", "-c", f"for second in $(seq 45); do {lookup} || echo $second; sleep 1; done") == ""
        thaw.close()
        consul.wait_healthy(seconds=180)
    wait_for("end of the name", lambda: mesh.run("caller", "sh", "-c", f"{lookup} || echo gone"), 180)
