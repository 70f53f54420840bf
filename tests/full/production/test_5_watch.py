"""Production watches each new server for a minute before it stops the next one."""

from tests.support.consul import wait_for
from tests.support.ways import crashing
from tests.support.writes import writes


def test_a_change_that_crashes_a_server_after_30_s_reaches_no_second_server(stack, consul):
    agents = consul.uids()
    with writes(stack, consul), consul.watched("server", 3) as missing:
        with stack.configured(stack.settings | {"serverConfig": crashing(30)}), stack.updating():
            wait_for("the warning", lambda: "Crash: the agent has ended" in stack.update_log.read_text(), 180)
        assert {agent for agent, uid in consul.uids().items() if uid != agents[agent]} == {"consul-2"}
        # The rollback gives the agents' ConfigMap a new name, so it restarts them all.
        stack.up()
    assert max(missing) == 1
