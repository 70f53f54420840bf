"""The stack gets gateways, and registers Services. They come last, because their pods slow down the other tests."""

from tests.support.consul import wait_for
from tests.support.mesh import call
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import PROJECT_DIR

GATEWAYS = {
    "apiGateways": {"door": {"listeners": [{"port": 80, "service": "cart"}]}},
    "terminatingGateway": {"cart": {}},
    "registerServices": True,
}


def test_a_call_passes_both_gateways_to_a_service_that_comes_later(stack, mesh):
    stack.configure(stack.settings | GATEWAYS)
    stack.up()
    mesh.kubectl("apply", "--filename", str(PROJECT_DIR / "examples" / "services"))
    wait_for("answer", lambda: call(mesh, "caller", f"consul-door-gateway.{E2E_NAMESPACE}").startswith("cart-"))
