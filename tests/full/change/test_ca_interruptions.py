"""A rotation of the CA that is killed in the middle of a step goes on."""

import json

import pytest

from tests.support.certificates import issuers
from tests.support.consul import Consul, wait_for
from tests.support.load import Load, judge
from tests.support.operations import consul_cluster, generations, killed, rotate
from tests.support.stack import Stack


@pytest.mark.timeout(1800)
def test_a_rotation_that_is_killed_in_its_first_step_goes_on(stack: Stack, consul: Consul) -> None:
    before = consul.secret("consul")["ca.pem"]
    with Load(consul, stack.outputs()["caCertificate"]) as load:
        with killed(stack, *rotate(stack, "ca")):
            wait_for("both CAs", lambda: consul.secret("consul")["ca.pem"] != before, 240)
            consul.kubectl("delete", "pod", consul.leader(), "consul-client-0", "--force", "--grace-period=0")
        stack.pulumi("cancel", "--yes")
        load.trust(consul.secret("consul")["ca.pem"])
        printed = consul_cluster(stack, *rotate(stack, "ca"))
    (generation,) = json.loads(generations(stack, "caKeys"))
    assert f"All 6 agents trust CA {generation} alone and have its certificates" in printed
    assert issuers(consul) == {f"CN=Consul CA {generation}"}
    consul.wait_healthy()
    judge(load.history)
