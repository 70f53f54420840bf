"""The sync with a real Consul, and with its own token. tests/e2e/test_services.py adds Kubernetes."""

import time
from contextlib import contextmanager

import pytest

from consul_cluster.addons.catalog.name_owners import MERGED_LOOKUP
from consul_cluster.addons.catalog.names import SYNC_GUARD
from consul_cluster.addons.catalog.sync import sync_command, sync_environment
from consul_cluster.basics.naming import Naming
from tests.support.add_ons import tokens_of
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent, in_background
from tests.support.graph import development
from tests.support.scripts import write_program

NAMING = Naming("consul", "consul")
SHARED = {"client_namespaces": ["shop", "bank"], "service_logins": ["shop/shared", "bank/shared"]}


@pytest.fixture
def agent(tmp_path):
    with dev_agent(tmp_path, telemetry={"prometheus_retention_time": "5m", "disable_hostname": True}) as agent:
        rules = tokens_of(development(external_services={"db": ["a.test:1"]}))["sync"].rules
        agent.api.put("acl/policy", json={"Name": "sync", "Rules": rules})
        token = agent.api.put("acl/token", json={"Policies": [{"Name": "sync"}]}).json()["SecretID"]
        (tmp_path / "token").write_text(token)
        yield agent


@contextmanager
def syncing(agent, name, *addresses):
    """Run a pod that wants these addresses for `db`. Yield its folder, which is first in its PATH."""
    folder = agent.folder / name
    folder.mkdir(exist_ok=True)
    own = {"WORK": str(folder), "TIMEOUT": "1", "CONSUL_HTTP_TOKEN_FILE": str(agent.folder / "token")}
    own["PATH"] = f"{folder}:{agent.environment['PATH']}"
    wanted = sync_environment(NAMING, development(**SHARED, external_services={"db": addresses}))
    with in_background(sync_command(), env=agent.environment | wanted | own):
        yield folder


def register(agent, node, instance, service, namespace):
    entry = {"ID": instance, "Service": service, "Meta": {"k8s-namespace": namespace}}
    agent.api.put("catalog/register", json={"Node": node, "Address": "10.0.0.9", "Service": entry}).raise_for_status()


def entries(agent):
    services = agent.api.get("catalog/node-services/consul-sync").json()["Services"] or ()
    return [each["ID"] for each in services] + [
        each["CheckID"] for each in agent.api.get("health/node/consul-sync").json()
    ]


def test_two_pods_repair_the_node_and_then_write_nothing(agent):
    addresses = [f"10.0.0.{number}:80" for number in range(1, 100)]
    register(agent, "consul-sync", "gone.web.web-0", "web", "gone")
    with syncing(agent, "one", *addresses) as one, syncing(agent, "two", *addresses) as two:
        wait_for("readiness", lambda: (one / "rounds.ok").exists() and (two / "rounds.ok").exists())
        right = entries(agent)
        assert sorted(right) == sorted(f"db_{address}" for address in addresses)
        for instance in ("other", "a.b", "../a.b.c", "A.b.c", "a.b."):
            register(agent, "consul-sync", instance, "db", "shop")
        agent.api.put("catalog/register", json={"Node": "consul-sync", "Address": "10.0.0.9", "Check": {"Name": "x"}})
        wait_for("end of the other entries", lambda: entries(agent) == right)
        agent.api.put("catalog/deregister", json={"Node": "consul-sync"})
        wait_for("instances", lambda: entries(agent) == right)
        guard = agent.api.get(f"kv/{SYNC_GUARD}").json()
        time.sleep(3)
        assert agent.api.get(f"kv/{SYNC_GUARD}").json() == guard


def test_a_delayed_pod_does_not_undo_a_newer_write(agent):
    (late := agent.folder / "late").mkdir()
    # Once it has a plan, this pod needs the file `go` for each transaction.
    held = (
        'case "$*" in *v1/txn*) [ ! -e plan ] || { touch held; until rm go 2>/dev/null; do sleep 0.1; done; } ;; esac'
    )
    write_program(late, "curl", f'{held}\nPATH=${{PATH#*:}} exec curl "$@"')
    with syncing(agent, "late", "old.test:80"):
        wait_for("plan", (late / "held").exists)
        with syncing(agent, "quick", "new.test:80"):
            wait_for("instance", lambda: entries(agent))
        (late / "held").rename(late / "go")
        wait_for("next round", (late / "held").exists)
        assert entries(agent) == ["db_new.test:80"]


@pytest.mark.parametrize("name", ["shared", "db"])
def test_only_a_name_that_is_not_shared_feeds_the_alert(agent, name):
    def counted():
        return (
            f'consul_health_service_query{{service="{MERGED_LOOKUP}"}}'
            in agent.api.get("agent/metrics?format=prometheus").text
        )

    for namespace in ("shop", "bank"):
        register(agent, "client", namespace, "shared", namespace)
    with syncing(agent, "one", "a.test:80") as folder:
        wait_for("audit", (folder / "audit.ok").exists)
        assert not counted()
        register(agent, "client", "third", name, "third")
        wait_for("lookup", counted)
