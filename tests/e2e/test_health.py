"""`pulumi up` fails if the running cluster does not match the declaration."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.support.consul import Consul, wait_for
from tests.support.stack import Stack
from tests.support.strangers import forget, member
from tools.devcluster import faults
from tools.devcluster.local_kubernetes import LocalKubernetes


@pytest.mark.area("jobs")
def test_a_check_runs_again_if_its_container_is_killed(cluster: LocalKubernetes, stack: Stack, consul: Consul) -> None:
    def kill() -> bool:
        running = consul.objects("pods", "--selector=app.kubernetes.io/name=consul-health")
        (pod,) = [pod["metadata"]["name"] for pod in running if pod["status"]["phase"] == "Running"]
        faults.kill(cluster, consul.namespace, pod, "script")
        return True

    with ThreadPoolExecutor() as pool:
        update = pool.submit(stack.up, "--target-replace", "**Job::consul-health")
        wait_for("running check", kill)
        update.result()
    pods = consul.objects("pods", "--selector=app.kubernetes.io/name=consul-health")
    assert sorted(pod["status"]["phase"] for pod in pods) == ["Failed", "Succeeded"]


def test_up_fails_and_names_the_problem_until_it_is_repaired(
    stack: Stack, settings: dict[str, Any], consul: Consul
) -> None:
    outputs = stack.outputs()
    with member(consul, "stranger", outputs["gossipKey"], outputs["caCertificate"]):
        wait_for("stranger among the members", lambda: "stranger" in consul.alive())
        stack.configure(settings | {"clientReplicas": 4})
        printed = stack.refused()
        assert "client:stranger is not expected" in printed
        assert "consul-client-3 is not alive" not in printed
    forget(consul, "stranger")
    stack.up()
    consul.wait_healthy(clients=4)
