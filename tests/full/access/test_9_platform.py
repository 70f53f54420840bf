"""A cluster in a namespace of others, with files, variables, containers and configuration of its owner.

Its clients are a DaemonSet, and its names resolve in every pod until the destroy.
"""

import json

import pytest

from tests.support.applications import ABSENCE_SECONDS, instances, on_every_node, watched
from tests.support.consul import Consul, wait_for
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, restricted_namespace, running
from tests.support.settings import ADDITIONS
from tests.support.stack import Stack
from tools.devcluster.local_kubernetes import LocalKubernetes

NAMESPACE = "platform"
NAME = "consul.service.consul"
OF_OTHERS = '# "Somebody\'s" own: 100% \\ <a> & ü\nexample.test:53 {\n\terrors\n}'


def corefile(system: Consul) -> str:
    return json.loads(system.kubectl("get", "configmap", "coredns", "--output=json"))["data"]["Corefile"]


def write_corefile(system: Consul, text: str) -> None:
    system.kubectl("patch", "configmap", "coredns", "--patch", json.dumps({"data": {"Corefile": text}}))


def resolves(namespace: Consul, name: str, *arguments: str) -> bool:
    return "\nName:" in namespace.run(name, "timeout", "5", "nslookup", *arguments, check=False)


@pytest.fixture(scope="module")
def system(cluster: LocalKubernetes) -> Consul:
    return Consul(cluster.kubeconfig, "kube-system")


@pytest.fixture(scope="module")
def original(system):
    """Return the Corefile before the stack changes it."""
    return corefile(system)


@pytest.fixture(scope="module")
def platform(
    cluster: LocalKubernetes, system: Consul, original: str, tmp_path_factory: pytest.TempPathFactory
) -> Stack:
    """Return a stack with one server and a client on every node, in a namespace that has a pod of others."""
    others = Consul(cluster.kubeconfig, NAMESPACE)
    others.kubectl("create", "namespace", NAMESPACE)
    others.kubectl("create", "configmap", "own", "--from-literal=greeting=hello")
    registry = ("--docker-server=a.example", "--docker-username=a", "--docker-password=b")
    for namespace in (others, system):
        namespace.kubectl("create", "secret", "docker-registry", "registry", *registry)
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
        "clusterDns": "coredns",
        "priority": 1000,
        "zoneSpread": "required",
    }
    stack.configure(settings | ADDITIONS | {"recursors": [dns]})
    stack.up()
    return stack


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


def test_names_resolve_in_every_pod(platform, system):
    host = pod("host", IDLE)
    host["spec"] |= {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet", "nodeName": "node-3"}
    # This namespace is not in `clientNamespaces`.
    with running(system, pod("plain", IDLE), host):
        assert resolves(system, "plain", NAME)
        assert resolves(system, "host", NAME)
        assert resolves(system, "plain", "kubernetes.default.svc.cluster.local")


def test_instances_stay_while_the_clients_restart(platform: Stack, consul: Consul) -> None:
    def places() -> list[tuple[str, str]]:
        found = instances(own, "app", "")
        return sorted((each["Service"]["Meta"]["pod-name"], own.node(each["Node"]["Node"])) for each in found)

    own = Consul(platform.kubeconfig, NAMESPACE, platform.outputs()["managementToken"])
    apps = restricted_namespace(platform.kubeconfig, "apps")
    with on_every_node(apps):
        with watched(own, apps) as seen:
            own.kubectl("rollout", "restart", "daemonset/consul-client")
            own.kubectl("rollout", "status", "daemonset/consul-client")
        assert seen.absence <= ABSENCE_SECONDS
        assert [lock for lock in seen.lost if not lock.startswith("consul-client-")] == []
        nodes = sorted(
            (each["metadata"]["name"], each["spec"]["nodeName"]) for each in apps.objects("pods", "-l=app=app")
        )
        wait_for("instances at the clients of their nodes", lambda: places() == nodes)
        # Two stacks list the namespace, so the pods are in both catalogs.
        wait_for("instances in the other cluster", lambda: len(instances(consul, "app")) == 3)


def test_the_block_stays_until_the_destroy_which_leaves_what_others_own(platform, system, original):
    block = platform.outputs()["corednsBlock"]
    platform.preview("--expect-no-changes")
    # As in a drain.
    stored = system.kubectl("get", "configmap", "coredns", "--output=yaml")
    system.kubectl("delete", "pod", "--selector=app.kubernetes.io/name=consul-dns")
    assert system.kubectl("get", "configmap", "coredns", "--output=yaml") == stored
    assert corefile(system) == block + original
    # As in an upgrade of Kubernetes.
    write_corefile(system, original + OF_OTHERS)
    wait_for("the block", lambda: corefile(system) == block + original + OF_OTHERS)

    platform.pulumi("destroy", "--yes", "--skip-preview")
    assert corefile(system) == original + OF_OTHERS
    assert not system.objects("deployments,jobs,serviceaccounts,roles", "--selector=app.kubernetes.io/instance=consul")
    assert "other" in Consul(platform.kubeconfig, NAMESPACE).kubectl("get", "pods")
