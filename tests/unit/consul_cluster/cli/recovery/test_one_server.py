"""When a server's data may be replaced. tests/full/updates replaces real data."""

from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.cli.recovery.one_server import quorum_problem


@settings(derandomize=True, database=None, deadline=None)
@given(st.sampled_from([1, 3, 5, 7]), *[st.sets(st.integers(0, 6))] * 2)
def test_the_others_must_be_a_healthy_and_ready_majority(voters, unhealthy, unready):
    members = [{"Name": f"c-{each}", "Status": "voter", "Healthy": each not in unhealthy} for each in range(voters)]
    members.append({"Name": "c-9", "Status": "non-voter", "Healthy": True})
    ready = [f"c-{each}" for each in range(10) if each not in unready]
    working = {*range(1, voters)} - unhealthy - unready
    assert (quorum_problem("c-0", members, ready) == "") is (2 * len(working) > voters)
