"""What the settings and the state refuse together."""

import pulumi
import pytest

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.identity import REVISION_ANNOTATION
from consul_cluster.resources.trust.given_ca import given_cas
from consul_cluster.update.decide import decide, propose
from consul_cluster.update.rules.running import changes
from consul_cluster.update.this_update import update_of
from tests.support.graph import in_state, production, stash
from tests.support.own_ca import own_ca
from tests.support.plans import facts_of, healthy_state


def refused(before, after, running=None, healthy=True, recorded=None, annotation=REVISION_ANNOTATION):
    state = stash("consul", {**update_of("consul", before, {}).record, **(recorded or {})})
    if healthy:
        state |= stash("consul-healthy", {"image": before.image})
    if running:
        outputs = {
            "metadata": {"namespace": "consul", "annotations": {annotation: "1"}},
            "spec": {"replicas": float(running)},
        }
        state |= in_state("kubernetes:apps/v1:StatefulSet", "consul", outputs)
    facts = facts_of(after, {urn: resource["outputs"] for urn, resource in state.items()})
    return " ".join(finding.text for finding in changes(propose(after, facts), facts))


def test_nothing_is_refused_until_the_cluster_was_healthy():
    assert "datacenter cannot change" in refused(production(), production(datacenter="x"))
    assert refused(production(), production(datacenter="x"), healthy=False) == ""


def test_the_number_of_servers_is_compared_with_those_that_run():
    five, three = production(server_replicas=5), production()
    assert refused(five, three, running=5) == ""
    assert "from 7 to 3" in refused(five, three, running=7)


def test_no_server_may_restart_while_as_many_go_as_may_be_lost():
    five = production(server_replicas=5)
    assert "change the number alone" in refused(five, production(log_level="warn"), running=5)
    assert refused(five, production(service_tokens=("web",)), running=5) == ""
    assert "change the number alone" in refused(five, production(), running=5, annotation="of an earlier version")
    # The update to five servers has failed before it added them.
    assert refused(five, production(log_level="warn"), running=3) == ""


def test_another_ca_of_the_user_is_refused():
    ca = own_ca().chain
    same, known = production(ca_certificates={"1": ca}, ca_issuers={"1": "ca"}), given_cas({"1": ca}, [1])[1].identity
    assert refused(same, same, recorded={"caKey": fingerprint(known)}) == ""
    assert "the subject of your own CA" in refused(same, same, recorded={"caKey": fingerprint("another")})


def test_an_unreadable_ca_of_a_running_cluster_is_an_error_of_its_setting():
    settings = production(ca_certificates={"1": "CA"}, ca_issuers={"1": "ca"})
    with pytest.raises(pulumi.RunError, match="it has no certificate in PEM"):
        decide(settings, facts_of(settings, healthy_state(settings)))
