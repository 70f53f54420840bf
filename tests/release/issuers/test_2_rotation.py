"""A running cluster moves from the built-in CA to cert-manager."""

from tests.release.issuers.conftest import ISSUER
from tests.support.certificates import issuers
from tests.support.load import Load, judge
from tests.support.operations import consul_cluster, rotate
from tests.support.writes import LONGEST_GAP_SECONDS


def test_a_rotation_to_cert_manager_loses_no_write(own, stack, consul):
    signer = {"caCertificates": {"2": own.chain}, "caIssuers": {"2": ISSUER}}
    with Load(consul, stack.outputs()["caCertificate"]) as load:
        stack.configure(stack.settings | signer | {"caKeys": [1, 2]})
        stack.up()
        load.trust(stack.outputs()["caCertificate"])
        assert "All 6 agents trust CA 2 alone" in consul_cluster(stack, *rotate(stack, "ca"))
        assert issuers(consul) == {"CN=Example Intermediate"}
    judge(load.history)
    assert load.longest_gap() <= LONGEST_GAP_SECONDS
