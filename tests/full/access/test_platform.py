"""A cluster in a namespace of others, with files, variables, containers and configuration of its owner."""

import json
from collections.abc import Iterator

import pytest

from tests.support.applications import ABSENCE_SECONDS, instances, watched
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.settings import ADDITIONS
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "platform"


@pytest.fixture(scope="module")
def platform(cluster: LocalKubernetes, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    """Yield a stack with one server and a client on every node, in a namespace that has a pod of others."""
    others = Consul(cluster.kubeconfig, NAMESPACE)
    others.kubectl("create", "namespace", NAMESPACE)
    others.kubectl("create", "configmap", "own", "--from-literal=greeting=hello")
    others.kubectl(
        "create",
        "secret",
        "docker-registry",
        "registry",
        "--docker-server=a.example",
        "--docker-username=a",
        "--docker-password=b",
    )
    others.kubectl("apply", "--filename=-", stdin=json.dumps(pod("other", IDLE)))
    dns = others.kubectl("get", "service", "kube-dns", "--namespace=kube-system", "--output=jsonpath={.spec.clusterIP}")
    others.kubectl("label", "nodes", "--all", "topology.kubernetes.io/zone=a")
    stack = Stack(tmp_path_factory.mktemp("platform"), kubeconfig=cluster.kubeconfig)
    settings = {
        "environment": "development",
        "namespace": NAMESPACE,
        "createNamespace": False,
        "storageNodes": ["node-1"],
        "serverReplicas": 1,
        "clientKind": "DaemonSet",
        "clientNamespaces": ["default", "apps"],
        "registerPods": True,
        "priority": 1000,
        "zoneSpread": "required",
    }
    stack.configure(settings | ADDITIONS | {"recursors": [dns]})
    stack.up()
    yield stack
    stack.pulumi("destroy", "--yes", "--skip-preview")
    assert "other" in others.kubectl("get", "pods")
    others.kubectl("delete", "namespace", NAMESPACE)
    others.kubectl("label", "nodes", "--all", "topology.kubernetes.io/zone-")


def test_the_additions_work(platform: Stack) -> None:
    consul = Consul(platform.kubeconfig, NAMESPACE)
    for agent in ("consul-0", next(iter(consul.uids("client")))):
        assert consul.run(agent, "sh", "-c", "echo $TZ; cat /etc/own/greeting").split() == ["Europe/Berlin", "hello"]
        messages = consul.kubectl("logs", agent, "--container=consul").splitlines()
        assert "@message" in json.loads(messages[-1])
        read = ("exec", agent, "--container=statsite", "--", "cat", "/tmp/metrics")  # noqa: S108 - in the pod
        wait_for("metrics", lambda read=read: "consul" in consul.kubectl(*read, check=False))
        # Consul asks the DNS server in `recursors`.
        found = consul.run(agent, "nslookup", "kubernetes.default.svc.cluster.local", "127.0.0.1:8600")
        assert "Name:\tkubernetes.default.svc.cluster.local" in found
    assert "No problems" in consul_cluster(platform, "status", platform.name)


def test_a_pod_reaches_the_client_on_its_node(platform: Stack) -> None:
    consul, callers = Consul(platform.kubeconfig, NAMESPACE), Consul(platform.kubeconfig, "default")
    outputs = platform.outputs()
    clients = {client["spec"]["nodeName"]: client["metadata"]["name"] for client in consul.agents("client")}
    assert sorted(clients) == consul.nodes()
    caller = pod("caller", IDLE)
    for node, client in clients.items():
        caller["spec"]["nodeName"] = node
        with running(callers, caller):
            get = ("curl", "--silent", "--insecure", "--header", "@-", f"{outputs['clientAddress']}/v1/agent/self")
            said = callers.run("caller", *get, stdin=f"X-Consul-Token: {outputs['managementToken']}")
        assert json.loads(said)["Config"]["NodeName"] == client


def test_instances_stay_while_the_clients_restart(platform: Stack, apps: Consul, consul: Consul) -> None:
    own = Consul(platform.kubeconfig, NAMESPACE, platform.outputs()["managementToken"])
    with watched(own, apps) as seen:
        own.kubectl("rollout", "restart", "daemonset/consul-client")
        own.kubectl("rollout", "status", "daemonset/consul-client")
    print(seen)
    assert seen.absence <= ABSENCE_SECONDS
    assert [lock for lock in seen.lost if not lock.startswith("consul-client-")] == []

    def places() -> list[tuple[str, str]]:
        found = instances(own, "app", "")
        return sorted((each["Service"]["Meta"]["pod-name"], own.node(each["Node"]["Node"])) for each in found)

    nodes = sorted((each["metadata"]["name"], each["spec"]["nodeName"]) for each in apps.objects("pods", "-l=app=app"))
    wait_for("instances at the clients of their nodes", lambda: places() == nodes)
    # Two stacks list the namespace, so the pods are in both catalogs.
    wait_for("instances in the other cluster", lambda: len(instances(consul, "app")) == 3)


def test_consul_checks_a_configuration_before_a_server_restarts(platform: Stack) -> None:
    consul = Consul(platform.kubeconfig, NAMESPACE)
    before = consul.uids()
    with platform.configured(platform.settings | {"serverConfig": {"no_such_key": 1}}):
        refused = platform.refused()
    assert "Consul refuses server.json" in refused
    assert "no_such_key" in refused
    assert consul.uids() == before
