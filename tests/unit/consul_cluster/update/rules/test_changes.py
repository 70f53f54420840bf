"""Changes that a running cluster would not survive."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.all_settings import Settings
from consul_cluster.settings.generations import TOKEN_SETTINGS
from consul_cluster.state.record import recorded_settings
from consul_cluster.update.rules.changes import REFUSALS, Running, refusals
from consul_cluster.update.rules.live_refusals import released
from tests.support.graph import development, production

NO_ISSUERS: dict[str, str] = {}
NODES = tuple(f"node-{number}" for number in range(1, 8))


def before() -> dict[str, Any]:
    return recorded_settings(development()) | {
        "caKey": "a",
        "caKey-2": "e",
        "gossipKey": "b",
        "gossipKey-2": "d",
        "aclSeed": "c",
        "aclSeed-2": "f",
    }


@pytest.mark.parametrize(
    ("servers", "wanted", "way"),
    [(3, 1, "snapshot"), (7, 3, "Go to 5 first"), (7, 1, "Go to 5 first"), (5, 1, "Go to 3 first")],
)
def test_removing_more_servers_than_the_cluster_tolerates_is_refused(servers: int, wanted: int, way: str) -> None:
    (refusal,) = refusals({"serverReplicas": servers}, {"serverReplicas": wanted})
    assert f"from {servers} to {wanted}" in refusal
    assert way in refusal


@given(st.sampled_from([1, 3, 5, 7]), st.sampled_from([1, 3, 5, 7]))
def test_a_change_that_keeps_a_majority_is_allowed(servers: int, wanted: int) -> None:
    refused = list(refusals({"serverReplicas": servers}, {"serverReplicas": wanted}))
    majority_stays = wanted > servers // 2
    assert bool(refused) != majority_stays


def test_a_restarting_server_counts_as_removed() -> None:
    def refused(servers: int, wanted: int, *, restarts: bool = True) -> list[str]:
        return list(refusals({"serverReplicas": servers}, {"serverReplicas": wanted}, Running(restarts=restarts)))

    assert refused(7, 5) == refused(3, 3) == refused(3, 5) == refused(1, 3) == refused(5, 3, restarts=False) == []
    assert len(refused(5, 1)) == len(refused(3, 1)) == 1
    (refusal,) = refused(5, 3)
    assert "3 servers would go at once" in refusal
    assert "Set it back to 5, update, and then change the number alone" in refusal


@pytest.mark.parametrize(
    ("old", "new", "refused"),
    [
        (((1,), NO_ISSUERS), ((1,), {"1": "vault"}), ["1"]),
        (((1,), {"1": "vault"}), ((1,), NO_ISSUERS), ["1"]),
        (((1,), {"1": "vault"}), ((1,), {"1": "other"}), []),
        (((1,), NO_ISSUERS), ((1, 2), {"2": "vault"}), []),
        (((1, 2), {"2": "vault"}), ((2, 1), {"2": "vault"}), []),
        (((2,), {"2": "vault"}), ((2, 3), {"2": "vault"}), []),
    ],
)
def test_an_issuer_is_not_added_to_or_removed_from_a_generation_in_use(old: Any, new: Any, refused: list[str]) -> None:
    records: list[dict[str, Any]] = [
        before() | {"caKeys": list(map(float, ca_keys)), "caIssuers": issuers} for ca_keys, issuers in (old, new)
    ]
    found = list(refusals(*records))
    assert [refusal.partition('["')[2].partition('"')[0] for refusal in found] == refused


def test_the_record_has_all_generations_that_the_mark_has() -> None:
    # Otherwise every update would count as interrupted.
    assert development().generations.items() <= recorded_settings(development()).items()


def test_production_cannot_become_development() -> None:
    dev = recorded_settings(development())
    assert not list(refusals(dev, dev | {"environment": "production"}))
    (refusal,) = refusals(dev | {"environment": "production"}, dev)
    assert 'consul-cluster:environment cannot change from "production" to "development"' in refusal


@pytest.mark.parametrize("key", ["namespace", "datacenter", "domain", "storageClass", "storagePath"])
def test_a_change_of_a_fixed_setting_is_refused_with_the_safe_way(key: str) -> None:
    (refusal,) = refusals(before(), before() | {key: "another"})
    assert refusal.startswith(f"consul-cluster:{key} cannot change from")
    assert "snapshot" in refusal


def test_only_volumes_of_a_storage_class_can_grow() -> None:
    before, on_nodes = (recorded_settings(settings(storage_size="10Gi")) for settings in (production, development))
    assert not list(refusals(before, before | {"storageSize": "11Gi"}))
    (refusal,) = refusals(before, before | {"storageSize": "11Gi"}, Running(fixed_volumes=True))
    assert 'consul-cluster:storageSize cannot change from "10Gi" to "11Gi": the StorageClass does not let' in refusal
    (refusal,) = refusals(on_nodes, on_nodes | {"storageSize": "11Gi"})
    assert 'consul-cluster:storageSize cannot change from "10Gi" to "11Gi": a volume on a node' in refusal


@pytest.mark.parametrize(
    ("old", "new", "refused"),
    [("", "abc", 0), ("abc", "", 0), ("abc", "abcde", 0), ("abcde", "abc", 0), ("abc", "bac", 2), ("abc", "abd", 1)],
)
def test_a_server_does_not_change_from_one_load_balancer_to_another(old: str, new: str, refused: int) -> None:
    running = Running(load_balanced={f"consul-{ordinal}": f"::{digit}" for ordinal, digit in enumerate(old)})
    wanted = recorded_settings(development(server_addresses=tuple(f"::{digit}" for digit in new)))
    found = list(refusals(recorded_settings(development()), wanted, running))
    assert len(found) == refused
    assert all("set serverAddresses to [] and outsideAgents to {}, run pulumi up" in refusal for refusal in found)


def test_acls_can_be_enabled_but_not_disabled() -> None:
    off = before() | {"aclEnabled": False}
    assert not list(refusals(off, before()))
    (refusal,) = refusals(before(), off)
    assert "Set it back" in refusal


@pytest.mark.parametrize("key", ["caKey", "caKey-2", "gossipKey", "gossipKey-2", "aclSeed", "aclSeed-2"])
@pytest.mark.parametrize("new", ["another", None], ids=["known", "not known yet"])
def test_a_new_key_is_refused(key: str, new: str | None) -> None:
    (refusal,) = refusals(before(), before() | {key: new})
    assert "would replace" in refusal


def assert_refused(setting: str, old: list[int], new: list[int], first: list[int]) -> None:
    """Assert that a list of generations cannot change from `old` to `new`, but to `first`, which the message names."""
    (refusal,) = refusals({setting: [float(each) for each in old]}, {setting: new})
    assert f"consul-cluster:{setting} cannot change from {old} to {new}" in refusal
    assert f"Set it to {first} first" in refusal
    assert f"or back to {old}" in refusal
    assert not list(refusals({setting: old}, {setting: first}))


def test_an_older_password_of_the_snapshots_is_refused() -> None:
    (refusal,) = refusals({"snapshotKey": 2.0}, {"snapshotKey": 1})
    assert "consul-cluster:snapshotKey cannot change from 2 to 1: nobody could read the snapshots" in refusal
    assert not list(refusals({"snapshotKey": 1.0}, {"snapshotKey": 3}))


ROTATED = pytest.mark.parametrize("setting", ["caKeys", "gossipKeys"])


@ROTATED
def test_keys_change_one_step_at_a_time(setting: str) -> None:
    allowed = [([1], [1, 2]), ([1, 2], [2, 1]), ([2, 1], [2]), ([2, 1], [1, 2]), ([1, 2], [1]), ([2, 1], [2, 3])]
    for old, new in allowed:
        assert not list(refusals({setting: [float(each) for each in old]}, {setting: new}))


@ROTATED
@pytest.mark.parametrize(
    ("old", "new", "first"),
    [([1], [2], [1, 2]), ([1], [2, 1], [1, 2]), ([1, 2], [2], [2, 1]), ([1, 2], [3], [1, 3]), ([2, 1], [1], [1, 2])],
)
def test_a_skipped_step_is_refused(setting: str, old: list[int], new: list[int], first: list[int]) -> None:
    assert_refused(setting, old, new, first)


EACH_TOKEN_SETTING = pytest.mark.parametrize("setting", TOKEN_SETTINGS)


@EACH_TOKEN_SETTING
def test_tokens_change_in_two_steps(setting: str) -> None:
    allowed = [([1], [2, 1]), ([2, 1], [2]), ([2, 1], [1, 2]), ([1, 2], [1]), ([2, 1], [3, 2]), ([1], [1, 2])]
    for old, new in allowed:
        assert not list(refusals({setting: [float(each) for each in old]}, {setting: new}))


@EACH_TOKEN_SETTING
@pytest.mark.parametrize(("old", "new", "first"), [([1], [2], [2, 1]), ([2, 1], [1], [1, 2]), ([2, 1], [3, 1], [3, 2])])
def test_tokens_in_use_do_not_end_in_one_step(setting: str, old: list[int], new: list[int], first: list[int]) -> None:
    assert_refused(setting, old, new, first)


@EACH_TOKEN_SETTING
def test_other_tokens_come_into_use_only_in_a_cluster_that_is_not_degraded(setting: str) -> None:
    confirmed: dict[str, list[float]] = {each: [1.0] for each in TOKEN_SETTINGS}
    degraded = Running(fixed_tokens=True)
    (refusal,) = refusals(confirmed, confirmed | {setting: [2, 1]}, degraded)
    assert f"consul-cluster:{setting} cannot change from [1] to [2, 1] while allowDegraded is true" in refusal
    assert "[1, 2]" in refusal
    assert not list(refusals(confirmed, confirmed | {setting: [1, 2]}, degraded))
    assert not list(refusals(confirmed, confirmed, degraded))
    assert not list(refusals(confirmed, confirmed | {setting: [2, 1]}))


def test_a_gossip_key_that_is_removed_may_have_another_value_later() -> None:
    without = {key: value for key, value in before().items() if key != "gossipKey-2"}
    assert not list(refusals(before(), without))
    assert not list(refusals(without, before()))


def test_a_volume_cannot_move_to_another_node() -> None:
    def nodes(*names: str) -> dict[str, Any]:
        return recorded_settings(development(storage_nodes=names))

    assert not list(refusals(nodes(*NODES[:3]), nodes(*NODES[:5])))
    (refusal,) = refusals(nodes("a", "b", "c"), nodes("a", "d", "c"))
    assert 'from "b" to "d" at position 2' in refusal
    # The volume of a server that is removed may go, but not move.
    assert not list(refusals(nodes("a", "b", "c", "d"), nodes("a", "b", "c")))
    (refusal,) = refusals(nodes("a", "b", "c", "d"), nodes("a", "b", "c", "e"))
    assert 'from "d" to "e" at position 4' in refusal
    three = {"serversSoFar": 3.0}
    assert not list(refusals(nodes("a", "b", "c", "d") | three, nodes("a", "b", "c")))
    (refusal,) = refusals(nodes("a", "b", "c", "d") | three, nodes("a", "b", "e", "f"))
    assert 'from "c" to "e" at position 3' in refusal


@given(st.sampled_from(["logLevel", "raftMultiplier", "clientReplicas"]))
def test_other_settings_are_not_recorded(key: str) -> None:
    assert key not in recorded_settings(production())


def test_without_a_record_nothing_is_refused() -> None:
    assert not list(refusals({}, before()))


def test_the_record_has_every_guarded_setting() -> None:
    assert {entry.key for entry in Settings.entries() if entry.setting.change.recorded} == recorded_settings(
        production()
    ).keys()


def test_a_setting_whose_change_is_refused_is_recorded_and_documented() -> None:
    fixed = {entry.key: entry.setting.change for entry in Settings.entries() if entry.setting.change.refused_because}
    assert fixed.keys() >= {"namespace", "datacenter", "domain", "storageClass", "storagePath"}
    assert fixed.keys() <= recorded_settings(production()).keys()
    for key, change in fixed.items():
        (row,) = [refusal for refusal in REFUSALS if f"`{key}`" in refusal.change]
        assert row.reason == change.refused_because
        (message,) = refusals(before(), before() | {key: "another"})
        assert f'cannot change from {json.dumps(before()[key])} to "another": {row.reason}. Set it back' in message


def test_released_volumes_come_with_the_command_that_mends_them() -> None:
    assert not list(released([]))
    (refusal,) = released(["consul-data-consul-0", "consul-data-consul-2"])
    assert "kubectl patch persistentvolume consul-data-consul-0 consul-data-consul-2 --type=json" in refusal


@pytest.mark.parametrize(
    ("running", "declared", "reason"),
    [
        ("consul:1.22.6", "consul:1.22.5", "may not be able to read the data"),
        ("consul:1.22.6", "mirror/consul:1.21", "may not be able to read the data"),
        ("consul:1.19.0", "consul:1.22.6", "in one step"),
        ("consul:1.21.9", "consul:2.1.0", "in one step"),
    ],
)
def test_an_unsupported_change_of_the_version_is_refused(running: str, declared: str, reason: str) -> None:
    (refusal,) = refusals({}, {"image": declared}, Running(image=running))
    assert f'from "{running}" to "{declared}"' in refusal
    assert reason in refusal
    (refusal,) = refusals({}, {"image": declared, "secretKeys": ["image"]}, Running(image=running))
    assert running not in refusal
    assert declared not in refusal


@pytest.mark.parametrize(
    ("running", "declared"),
    [
        ("", "consul:1.22.6"),
        ("consul:1.22.5", "consul:1.22.6"),
        ("consul:1.22.6", "consul:1.22"),
        ("consul:1.22", "consul:1.22.0"),
        ("consul:1.20.0", "consul:1.22.6"),
        ("consul:1.22.6", "consul:stable"),
        ("consul:stable", "consul:1.22.6"),
    ],
)
def test_other_changes_of_the_image_are_allowed(running: str, declared: str) -> None:
    assert not list(refusals({}, {"image": declared}, Running(image=running)))


def test_volumes_of_the_default_class_cannot_move_to_nodes() -> None:
    (said,) = refusals(recorded_settings(development(storage_nodes=())), recorded_settings(development()))
    assert said.startswith("consul-cluster:storageNodes cannot change from [] to")
