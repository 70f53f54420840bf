"""One update under load takes a stack of the last release to this checkout, and to its version of Consul."""

from tools import toolchain


def test_the_upgrade_restarts_one_server_at_a_time(upgrade, consul):
    assert not {*upgrade.servers.values()} & {*consul.uids("server").values()}
    assert upgrade.most_servers_missing == 1
    assert {agent["spec"]["containers"][0]["image"] for agent in consul.agents()} == {toolchain.CONSUL_IMAGE}


def test_the_upgrade_replaces_nothing(upgrade, stack, consul):
    assert upgrade.urns <= stack.urns()
    assert upgrade.lasting_objects <= consul.lasting_objects()


def test_the_upgrade_learns_from_the_old_state_which_add_ons_were_used(stack):
    (record,) = (each["inputs"]["input"] for each in stack.deployment() if each["urn"].endswith("Stash::consul"))
    assert record["usedAddOns"] == ["config_entries", "peering", "mesh"]
