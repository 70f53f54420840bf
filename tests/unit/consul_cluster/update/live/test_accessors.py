"""Which tokens count as revoked if the state and the last ACL Job disagree."""

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.state.record import Accessors
from consul_cluster.update.live.accessors import known_accessors
from tests.support.live_objects import named

NAMING = Naming("consul", "consul")
DECLARED, REVOKED = Accessors(declared=frozenset({"web"})), Accessors(revoked=frozenset({"web"}))


def acl_job(year, told):
    name = f"consul-acl-{year}"
    job = named("Job", name, spec={"template": {"spec": {"volumes": [{"configMap": {"name": name}}]}}})
    job["metadata"] |= {"labels": NAMING.workload_labels(NAMING.acl), "creationTimestamp": str(year)}
    return [job, named("ConfigMap", name, data=told.files())]


@pytest.mark.parametrize(
    ("recorded", "objects", "revoked"),
    [
        pytest.param(REVOKED, [], {"web"}, id="no Job"),
        pytest.param(REVOKED, [*acl_job(2026, DECLARED), *acl_job(2027, REVOKED)[1:]], set(), id="failed before it"),
        pytest.param(REVOKED, [*acl_job(2027, REVOKED), *acl_job(2026, DECLARED)], {"web"}, id="failed after it"),
        pytest.param(DECLARED, acl_job(2027, REVOKED), {"web"}, id="state from a backup"),
    ],
)
def test_the_last_job_decides(recorded, objects, revoked):
    assert known_accessors(NAMING, recorded, objects).revoked == revoked


def test_a_token_that_only_kubernetes_knows_is_revoked_for_good():
    assert known_accessors(NAMING, Accessors(), acl_job(2027, DECLARED)).following([]) == REVOKED
