"""Workloads get the results of docs/how-to/addons/workloads.md, and call their upstreams by name."""

import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_cluster import mesh_sidecar
from consul_cluster.addons.catalog.admission import pod_additions
from consul_cluster.addons.catalog.names import container_name
from consul_cluster.basics.naming import Naming
from tests.support.applications import account, application, instances, workload
from tests.support.consul import wait_for
from tests.support.mesh import CURL, call, healthy_proxies, start
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_NAMESPACE
from tests.support.sites import UNREADY, explained, http_probe, site
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.devcluster import faults

UPSTREAMS = "shop:80, queue.billing.svc:80, postgres:5432, queue-0:9003"
LAST_CALL = ["sh", "-c", "trap 'sleep 2; curl --silent shop; exit' TERM; sleep infinity & wait"]


def typed():
    """Return a pod with a check of its own, which gets its sidecars from the function and not from the policy."""
    sidecar = mesh_sidecar(namespace=E2E_NAMESPACE, image=toolchain.CONSUL_IMAGE, envoy_image=toolchain.ENVOY_IMAGE)
    made = application("typed", port="8080", check="/health", mesh="true")
    made["metadata"]["labels"] |= sidecar.labels
    made["spec"] |= pod_additions(sidecar)
    made["spec"]["terminationGracePeriodSeconds"] = 1
    return made


@pytest.fixture(scope="module", autouse=True)
def pods(mesh):
    members = workload("StatefulSet", site("queue", port="http", mesh="true"))
    members["spec"] |= {"replicas": 2, "podManagementPolicy": "Parallel"}
    start(
        mesh,
        *map(account, ("caller", "plain", "queue", "typed")),
        # As with the official chart, this annotation names the service.
        account("prod-shop", **{"consul.hashicorp.com/service-name": "shop"}),
        *(site(name, http_probe("/ready"), "prod-shop", port="http", mesh="true") for name in "ab"),
        site("plain", http_probe("/ready"), port="http"),
        site("host", http_probe("/host", "shop.test"), "plain", port="8080", check="/host"),
        application("caller", LAST_CALL, mesh="true", upstreams=UPSTREAMS),
        members,
        typed(),
    )


def healthy(consul, service):
    return sorted({each["Service"]["Meta"]["pod-name"] for each in instances(consul, service)})


def answers(mesh, host):
    return {*mesh.run("caller", *CURL, f"{host}/[1-20]").split()}


def test_each_name_leads_through_envoy_also_at_a_shared_port(mesh):
    wait_for("both shops", lambda: answers(mesh, "shop") == {"a", "b"})
    wait_for("both queues", lambda: answers(mesh, "queue.billing") == {"queue-0", "queue-1"})
    for name in ("shop.mesh", "shop.mesh.svc", "shop.mesh.svc.cluster.local"):
        assert call(mesh, "caller", name) in ("a\n", "b\n")
    for name in ("queue.billing.svc.cluster.local", "postgres:5432"):
        assert call(mesh, "caller", name).startswith("queue-")


def test_the_manuals_entries_reach_one_member_of_a_stateful_set(mesh):
    assert answers(mesh, "queue-0:9003") == {"queue-0"}


def test_an_unready_pod_in_the_mesh_gets_no_calls(stack, mesh, consul):
    mesh.run("b", "touch", UNREADY)
    mesh.kubectl("wait", "--for=condition=Ready=false", "pod/b")
    wait_for("critical instance", lambda: healthy(consul, "shop") == ["a"])
    assert re.search("FAIL  check .* at consul-mesh-node-.* not ready", explained(stack, "mesh/b", check=False))
    assert answers(mesh, "shop") == {"a"}
    assert "1 of the 2 instances of shop" in explained(stack, "mesh/caller", "shop")
    mesh.run("b", "rm", UNREADY)
    wait_for("both pods", lambda: answers(mesh, "shop") == {"a", "b"})


def test_outside_the_mesh_the_check_follows_the_probe_with_its_headers(mesh, consul):
    wait_for("two instances", lambda: healthy(consul, "plain") == ["host", "plain"])
    mesh.run("plain", "touch", UNREADY)
    wait_for("critical instance", lambda: healthy(consul, "plain") == ["host"])
    mesh.run("plain", "rm", UNREADY)
    mesh.kubectl("delete", "pod", "host", "--wait=false")
    wait_for("healthy instance", lambda: healthy(consul, "plain") == ["plain"])


def test_in_the_mesh_a_check_replaces_the_readiness(mesh, consul):
    wait_for("healthy instance", lambda: healthy_proxies(consul, "typed") == ["typed"])
    mesh.run("typed", "sh", "-c", "rm /tmp/health")
    wait_for("critical instance", lambda: not healthy_proxies(consul, "typed"))


def test_the_instance_of_a_dead_pod_becomes_critical(cluster, mesh, consul):
    """tests/full/offline/test_syncs.py shows that the instance is deleted later."""
    assert healthy_proxies(consul, "queue") == ["queue-0", "queue-1"]
    faults.freeze(cluster, mesh.namespace, "queue-1", container_name(Naming("consul", E2E_NAMESPACE)))
    mesh.kubectl("delete", "statefulset", "queue", "--cascade=orphan")
    mesh.kubectl("delete", "pod", "queue-1", "--force", "--grace-period=0")
    wait_for("critical instance", lambda: healthy_proxies(consul, "queue") == ["queue-0"], 15)


def test_maintenance_in_the_mesh(stack, mesh, consul):
    consul_cluster(stack, "maint", stack.name, "mesh/a", "--enable", "--reason", "repair")
    assert re.search("in maintenance at .*: repair", explained(stack, "mesh/a", check=False))
    assert (healthy(consul, "shop"), answers(mesh, "shop")) == (["b"], {"b"})
    consul_cluster(stack, "maint", stack.name, "mesh/a", "--disable")
    wait_for("both pods", lambda: answers(mesh, "shop") == {"a", "b"})
    assert "has no pod mesh/c" in consul_cluster(stack, "maint", stack.name, "mesh/c", "--enable", check=False)


def test_upstreams_work_until_the_application_has_ended(mesh):
    with ThreadPoolExecutor() as pool:
        log = pool.submit(mesh.kubectl, "logs", "caller", "--follow", "--container=main")
        mesh.kubectl("delete", "pod", "caller")
        assert log.result() in ("a\n", "b\n")


def test_maintenance_moves_with_the_instance(stack, consul):
    page = (PROJECT_DIR / "docs/how-to/addons/workloads.md").read_text()
    (example,) = re.findall("```sh\n([^`]*consul maint.*?)```", page, re.DOTALL)

    def maintain(option):
        """Run the manual's command, and return the client."""
        (entry,) = wait_for("one registration", lambda: len(found := instances(consul, "plain", "")) == 1 and found)
        script = example.replace("-enable -reason repair", option).replace("CLIENT", entry["Node"]["Node"])
        script = script.replace("INSTANCE", entry["Service"]["ID"]).replace("-n consul", f"-n {E2E_NAMESPACE}")
        subprocess.run(["bash", "-euo", "pipefail", "-c", script], env=stack.environment, check=True, timeout=60)
        return entry["Node"]["Node"]

    def clients():
        assert not instances(consul, "plain")
        return [each["Node"]["Node"] for each in instances(consul, "plain", "")]

    client = maintain("-enable -reason repair")
    wait_for("maintenance", lambda: not healthy(consul, "plain"))
    consul.kubectl("delete", "pod", client, "--wait=false")
    for moved in (lambda found: client not in found, lambda found: found == [client]):
        deadline = time.monotonic() + 120
        while not moved(clients()):
            assert time.monotonic() < deadline
    maintain("-disable")
    wait_for("instance", lambda: healthy(consul, "plain"))
