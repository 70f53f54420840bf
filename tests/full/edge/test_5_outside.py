"""An agent outside Kubernetes: docs/how-to/platform.md."""

from tests.support.consul import Consul, wait_for
from tests.support.mesh import call
from tests.support.outside import AGENT, SERVER_ADDRESSES, Outside


def test_an_agent_outside_kubernetes_registers_a_service(cluster, pair, stack, consul):
    outside, outputs = Outside(cluster), stack.outputs()
    assert consul.member("consul-0").address == SERVER_ADDRESSES[0]
    assert f"{AGENT}, an agent outside Kubernetes, is unknown" in pair.west.status()
    with outside.agent(outputs):
        wait_for("agent outside Kubernetes", lambda: AGENT in consul.alive())
        outside.register("payroll", outputs["serviceTokens"]["payroll"])
        wait_for("service", lambda: AGENT in consul.consul("catalog", "nodes", "-service=payroll"))
        assert "No problems" in pair.west.status()


def test_a_stranger_does_not_reach_the_server_at_its_load_balancer(cluster, pair):
    assert "timed out" in call(Consul(cluster.kubeconfig, "outside"), "legacy", f"https://{SERVER_ADDRESSES[0]}:8300")


def test_a_stack_with_gateways_a_peer_and_an_outside_agent_has_no_drift(stack):
    assert "ignores the service-router of web" in stack.preview("--expect-no-changes")
