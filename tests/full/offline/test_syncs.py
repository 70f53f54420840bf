"""The syncs between a real API server and a real Consul, each with its own token."""

import json
import time
from dataclasses import replace

import pytest

from consul_cluster.addons.catalog.add_on import sync_program
from consul_cluster.addons.catalog.names import SYNC_GUARD
from consul_cluster.addons.mesh.add_on import mesh_sync_program
from consul_cluster.addons.syncs.program.name_owners import MERGED_LOOKUP
from consul_cluster.addons.team_rules.add_on import rules_sync_program
from consul_cluster.basics.naming import Naming
from tests.support.api_server import API_TOKEN, api_server
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent
from tests.support.graph import development
from tests.support.mesh import allowing, rules, service_of
from tests.support.registrations import registrations
from tests.support.services import endpoints, service
from tests.support.sync_processes import new_token, sync_process
from tools.toolchain import python_archive

NAMING = Naming("consul", "consul")

# Less than the time to the next audit, so only a watch can bring a change.
WATCHED_SECONDS = 8


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("kubernetes")) as server:
        yield server


@pytest.fixture
def python():
    return python_archive.command()


@pytest.fixture
def agent(tmp_path):
    with dev_agent(tmp_path, telemetry={"prometheus_retention_time": "5m", "disable_hostname": True}) as agent:
        yield agent


@pytest.fixture
def namespace(tmp_path):
    return f"n{abs(hash(tmp_path))}"


@pytest.fixture
def run(python, agent, kubernetes):
    def run(program, settings):
        return sync_process(python, program, new_token(agent, settings, program.role), agent, kubernetes)

    return run


@pytest.fixture
def syncing(run, tmp_path_factory):
    def syncing(**changes):
        settings = development(**changes)
        program = sync_program(NAMING, settings)
        config = replace(program.config, problems_file=str(tmp_path_factory.mktemp("sync") / "problems"))
        return run(replace(program, config=config), settings)

    return syncing


def register(agent, node, instance, name, namespace):
    entry = {"ID": instance, "Service": name, "Meta": {"k8s-namespace": namespace}}
    agent.api.put("catalog/register", json={"Node": node, "Address": "10.0.0.9", "Service": entry}).raise_for_status()


def entries(agent):
    services = agent.api.get("catalog/node-services/consul-sync").json()["Services"] or ()
    checks = agent.api.get("health/node/consul-sync").json()
    return sorted([each["ID"] for each in services] + [each["CheckID"] for each in checks])


def healthy(agent, name):
    return sorted(each["Service"]["Address"] for each in agent.api.get(f"health/service/{name}?passing").json())


def test_two_pods_repair_the_node_and_then_write_nothing(agent, syncing):
    addresses = [f"10.0.0.{number}:80" for number in range(1, 100)]
    for instance in ("gone.web.web-0", "other", "a.b", "../a.b.c", "A.b.c", "a.b."):
        register(agent, "consul-sync", instance, "web", "gone")
    agent.api.put("catalog/register", json={"Node": "consul-sync", "Address": "10.0.0.9", "Check": {"Name": "x"}})
    right = sorted(f"db_{address}" for address in addresses)
    with syncing(external_services={"db": addresses}):
        assert entries(agent) == right
        agent.api.put("catalog/deregister", json={"Node": "consul-sync"})
        wait_for("instances", lambda: entries(agent) == right)
        guard = agent.api.get(f"kv/{SYNC_GUARD}").json()
        with syncing(external_services={"db": addresses}):
            time.sleep(1)
        assert agent.api.get(f"kv/{SYNC_GUARD}").json() == guard


def test_a_delayed_pod_does_not_undo_a_newer_write(agent, kubernetes, namespace, syncing):
    settings = {"client_namespaces": [namespace], "register_services": True}
    kubernetes.apply(namespace, service("web"), endpoints("web", True))
    with syncing(**settings) as late, syncing(**settings):
        with late.frozen():
            for count in range(2, 30):
                kubernetes.apply(namespace, endpoints("web", *[True] * count))
            wait_for("instances", lambda: len(healthy(agent, "web")) == 29, WATCHED_SECONDS)
            guard = agent.api.get(f"kv/{SYNC_GUARD}").json()
        time.sleep(2)
        assert agent.api.get(f"kv/{SYNC_GUARD}").json() == guard


@pytest.mark.parametrize("name", ["shared", "db"])
def test_only_a_name_that_is_not_shared_feeds_the_alert(agent, syncing, name):
    def is_counted():
        logins = {"client_namespaces": ["shop", "bank"], "service_logins": ["shop/shared", "bank/shared"]}
        with syncing(**logins, external_services={"db": ["a.test:80"]}):
            metrics = agent.api.get("agent/metrics?format=prometheus").text
        return f'consul_health_service_query{{service="{MERGED_LOOKUP}"}}' in metrics

    for namespace in ("shop", "bank"):
        register(agent, "client", namespace, "shared", namespace)
    assert not is_counted()
    register(agent, "client", "third", name, "third")
    assert is_counted()


def test_new_tokens_apply_without_a_restart_and_refused_ones_delete_nothing(agent, kubernetes, namespace, syncing):
    kubernetes.apply(namespace, service("web"), endpoints("web", True))
    with syncing(client_namespaces=[namespace], register_services=True) as sync:
        tokens = {
            "token": API_TOKEN,
            "consul-token": new_token(agent, development(external_services={"a": ["a.test:1"]}), "sync"),
        }
        for count, (file, token) in enumerate(tokens.items(), 1):
            (sync.folder / file).write_text("expired")
            kubernetes.apply(namespace, endpoints("web", *[True] * (count + 1)))
            wait_for("failure", lambda: not sync.is_ready())
            assert len(healthy(agent, "web")) == count
            (sync.folder / file).write_text(f"{token}\n")
            wait_for("readiness", sync.is_ready)
            assert len(healthy(agent, "web")) == count + 1
        assert 'consul_sync_errors_total{sync="sync",task="Instances"} 0' not in sync.get("/metrics").text
        assert ("Kubernetes answers 401" in sync.log, "Consul answers 403" in sync.log) == (True, True)


def mesh_slice(**pods):
    """Return the slice of the mesh's pods, each serving or stopping. The sync would call the address of any other."""
    listed = [
        {
            "addresses": [f"192.0.2.{number}"],
            "nodeName": "n",
            "targetRef": {"name": name, "uid": "1"},
            "conditions": {"ready": serves, "serving": True, "terminating": not serves},
        }
        for number, (name, serves) in enumerate(pods.items(), 1)
    ]
    return endpoints("consul-mesh-pods") | {"endpoints": listed}


def test_the_mesh_follows_its_pods_and_their_cluster_ips(agent, kubernetes, namespace, run):
    def cluster_ips():
        return agent.api.get("discovery-chain/web").json()["Chain"].get("ManualVirtualIPs")

    settings = development(client_namespaces=[namespace], mesh_namespaces=[namespace], register_pods=True)
    kubernetes.apply(namespace, mesh_slice(a=False, b=False))
    with run(mesh_sync_program(NAMING, settings), settings):
        for name in "ab":
            for body in registrations(POD_NAME=name, POD_NAMESPACE=namespace, POD_IP=name, MESH="transparent"):
                agent.api.put("catalog/register", json=body).raise_for_status()
        kubernetes.apply(namespace, mesh_slice(a=True, b=True))
        wait_for("both", lambda: healthy(agent, "web-sidecar-proxy") == ["a", "b"], WATCHED_SECONDS)
        selected = mesh_slice(a=True) | {"metadata": endpoints("web")["metadata"], "ports": [{"port": 80}]}
        kubernetes.apply(namespace, mesh_slice(a=True), service_of("web"), selected)
        wait_for("one", lambda: healthy(agent, "web") == ["a"], WATCHED_SECONDS)
        assert len(agent.api.get("catalog/service/web").json()) == 2
        found = kubernetes.api.get(f"/api/v1/namespaces/{namespace}/services/web").json()
        wait_for("cluster IP", lambda: cluster_ips() == [found["spec"]["clusterIP"]])
        sticky = service_of("web")
        sticky["spec"]["sessionAffinity"] = "ClientIP"
        agent.api.put("config", json=allowing("web", "web")).raise_for_status()
        kubernetes.apply(namespace, sticky)
        events = f"/api/v1/namespaces/{namespace}/events?fieldSelector=involvedObject.uid={found['metadata']['uid']}"
        wait_for("warning", lambda: "Despite sessionAffinity = ClientIP" in kubernetes.api.get(events).text, 30)
        wait_for("end of the dead pod", lambda: len(agent.api.get("catalog/service/web").json()) == 1)


def test_the_rules_follow_their_config_map_and_a_large_namespace_hinders_no_other(agent, kubernetes, namespace, run):
    def messages():
        return [
            each["message"] for each in kubernetes.api.get(f"/api/v1/namespaces/{namespace}/events").json()["items"]
        ]

    both = dict.fromkeys(("client_namespaces", "mesh_namespaces"), (namespace, f"{namespace}-large"))
    owners = [f"{namespace}/{name}" for name in ("db", "web", "other")]
    settings = development(**both, register_pods=True, team_rules=True, service_logins=owners)
    kubernetes.apply(f"{namespace}-large", *(rules(name) | {"data": {"a": " " * 900_000}} for name in "abcde"))
    with run(rules_sync_program(settings), settings) as sync:
        kubernetes.apply(namespace, rules("own", allowing("db", "web")))
        wait_for("Event", lambda: messages() == ["Entries in effect: 1"], WATCHED_SECONDS)
        kubernetes.apply(namespace, rules("own", allowing("db", "other") | {"Sorces": []}))
        wait_for("refusal", lambda: "Consul refuses service-intentions/db" in messages()[0], WATCHED_SECONDS)
        kubernetes.apply(namespace, rules("own", allowing("db", "web") | {"Sources": [None]}))
        wait_for("refusal of what crashes a leader", lambda: "the item null" in messages()[0], WATCHED_SECONDS)
        assert '"web"' in json.dumps(agent.api.get("config/service-intentions").json())
        kubernetes.delete(namespace, rules("own"))
        wait_for("deletion", lambda: agent.api.get("config/service-intentions").json() == [], WATCHED_SECONDS)
        assert "ConfigMaps have more than 4000000 bytes" in sync.log


def test_the_cache_has_all_pages_and_outlasts_the_api_server(agent, kubernetes, namespace, syncing):
    # The annotated Service is on the second page.
    others = (service(f"other{number}") | {"metadata": {"name": f"other{number}"}} for number in range(110))
    kubernetes.apply(namespace, *others, service("web"), endpoints("web", True))
    with syncing(client_namespaces=[namespace], register_services=True) as sync:
        assert len(healthy(agent, "web")) == 1
        kubernetes.stop()
        wait_for("failure", lambda: not sync.is_ready())
        assert len(healthy(agent, "web")) == 1
        with sync.frozen():
            kubernetes.start()
            kubernetes.apply(namespace, endpoints("web", True, True))
            # The next API server does not have this change in its history, so the version of the watch is too old.
            kubernetes.stop()
            kubernetes.start()
        wait_for("second instance", lambda: len(healthy(agent, "web")) == 2)
        with sync.frozen():
            kubernetes.lose_data()
            kubernetes.apply(namespace, service("web"), endpoints("web", True, True, True))
        wait_for("third instance", lambda: len(healthy(agent, "web")) == 3)
