"""Updates that wait for the Ingress of the web UI."""

import json
import time

from tests.support.consul import Consul, wait_for
from tests.support.stack import Stack

# https://www.pulumi.com/registry/packages/kubernetes/installation-configuration/
SKIP_AWAIT = "pulumi.com/skipAwait"

# An update that does not wait ends half a second after it has changed the Ingress.
WAITED_SECONDS = 10


def test_an_update_waits_for_the_ingress_controller_only_with_ingress_await(
    stack: Stack, settings: dict[str, object], consul: Consul
) -> None:
    def annotations() -> dict[str, str]:
        (ingress,) = consul.objects("ingresses")
        return ingress["metadata"].get("annotations", {})

    # Create the Ingress again, because the existing one keeps the address that the ingress controller reported.
    stack.configure(settings | {"ingressEnabled": False})
    stack.up()
    stack.configure(settings | {"ingressClass": "nobody"})
    stack.up()
    (ingress,) = consul.objects("ingresses")
    assert ingress["status"] == {"loadBalancer": {}}

    stack.configure(settings | {"ingressClass": "nobody", "ingressAwait": True})
    with stack.updating() as update:
        wait_for("the Ingress that is waited for", lambda: SKIP_AWAIT not in annotations(), 300)
        time.sleep(WAITED_SECONDS)
        assert update.poll() is None
        # Report an address, as an ingress controller would.
        status = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}
        consul.kubectl("patch", "ingress", "consul-ui", "--subresource=status", "--patch", json.dumps(status))
        assert update.wait(timeout=300) == 0, stack.update_log.read_text()
