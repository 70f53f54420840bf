"""What an update knows about the cluster before it."""

from types import SimpleNamespace
from typing import Any

import pulumi
import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.engine.stack import read_state
from consul_cluster.settings.generations import KEY_SETTINGS
from consul_cluster.state.record import SERVER_SETTINGS, recorded_settings
from consul_cluster.state.update import Update
from consul_cluster.update.decide import decide
from consul_cluster.update.ownership import clusters_named
from consul_cluster.update.this_update import update_of
from tests.support.graph import SNAPSHOTS, development, in_state, production, server_addresses, stash
from tests.support.plans import facts_of

FIRST_KEYS = {setting: [1] for setting in KEY_SETTINGS}
HEALTHY = stash("consul-healthy", True)


def after(settings: Settings, state: dict[str, Any], name: str = "consul", **options: bool) -> Update:
    return update_of(name, settings, {urn: resource["outputs"] for urn, resource in state.items()}, **options)


def refused(settings: Settings, state: dict[str, Any]) -> str:
    try:
        decide(settings, facts_of(settings, {urn: resource["outputs"] for urn, resource in state.items()}))
    except pulumi.RunError as error:
        return str(error)
    return ""


def recorded(before: Settings, **values: Any) -> dict[str, Any]:
    """Return the state after a first update with these settings; the state has numbers as floats."""
    return stash("consul", {**after(before, {}).record, **values})


def facts(update: Update) -> tuple[bool, int, int]:
    """Return whether the cluster was healthy, the number of the attempt, and the largest number of servers in it."""
    return update.healthy, update.attempt, update.servers_so_far


def test_the_first_update_is_the_first_attempt() -> None:
    first = after(production(), {})
    assert first.creates
    assert facts(first) == (False, 1, 3)
    assert after(production(), stash("another", recorded_settings(production()))).attempt == 1
    # A Stash of the user's own program.
    urn = "urn:pulumi:unit::consul-cluster::pulumi:index:Stash::consul"
    assert after(production(), {urn: {"outputs": {"input": "x"}}}).attempt == 1


def test_a_namespace_is_not_deleted_or_taken_over_because_of_a_setting() -> None:
    namespace = in_state("kubernetes:core/v1:Namespace", "consul", {"metadata": {"name": "consul"}})
    own, existing = production(), production(create_namespace=False)
    never: dict[str, Any] = {"attempt": 1, "namespaces": ["consul"]}
    for settings, state in ((existing, recorded(own) | namespace), (own, recorded(existing))):
        assert refused(settings, state).count("createNamespace cannot change") == 1
        assert refused(settings, state | HEALTHY).count("createNamespace cannot change") == 1
    format_1 = {key: value for key, value in recorded_settings(own).items() if key != "createNamespace"}
    assert "createNamespace cannot change" in refused(existing, stash("consul", format_1) | namespace)
    assert not refused(production(create_namespace=False, namespace="other"), namespace | recorded(own, **never))
    # The first update had no right to create it.
    assert not refused(existing, recorded(own, **never))


def test_the_state_of_a_later_version_is_refused() -> None:
    assert not refused(production(), recorded(production()) | HEALTHY)
    assert refused(production(), recorded(production(), format=9.0, caKeys="of another shape") | HEALTHY) == (
        "A later version of consul-cluster has updated this stack: its state has format 9, and this version reads "
        "formats up to 8. Use that version, or a later one"
    )


def test_the_secrets_are_those_in_the_namespace() -> None:
    state = in_state("kubernetes:core/v1:SecretPatch", "consul", {"metadata": {"namespace": "shop"}})
    assert after(production(namespace="shop"), state).filled_secrets
    assert not after(production(namespace="other"), state).filled_secrets
    assert not after(production(namespace="shop"), state, "another").filled_secrets


def test_an_interrupted_adoption_has_no_metadata() -> None:
    assert after(production(), in_state("kubernetes:core/v1:ConfigMap", "consul-addresses", {})).addresses == {}
    assert not after(production(), in_state("kubernetes:core/v1:SecretPatch", "consul", {})).filled_secrets


@pytest.mark.parametrize(
    "change",
    [
        {"storage_class": "other"},
        {"storage_size": "11Gi"},
        {"namespace": "other"},
        {"domain": "example.com"},
        {"environment": "development"},
        {"storage_class": "", "storage_nodes": ("a", "b", "c")},
        {"image": "hashicorp/consul:1.22.5"},
        {"server_resources": {"requests": {"cpu": "1"}}},
        {"gossip_keys": (1, 2)},
        {"ca_keys": (1, 2)},
        {"management_keys": (2,)},
        {"ca_certificates": {"1": "CA"}, "ca_private_keys": {"1": "KEY"}},
        {"ca_certificates": {"1": "CA"}, "ca_issuers": {"1": "consul-ca"}},
    ],
)
def test_before_it_was_healthy_a_cluster_starts_over(change: dict[str, Any]) -> None:
    before = recorded(production())
    assert facts(after(production(), before)) == (False, 1, 3)
    over = after(production(**change), before)
    assert over.attempt == 2
    assert over.starts_over
    assert not over.protects_data
    # The next update with the same settings goes on with the same attempt, until the cluster is healthy.
    state = stash("consul", over.record)
    assert after(production(**change), state) == over
    healthy = after(production(**change), state | HEALTHY)
    assert (healthy.attempt, healthy.starts_over) == (2, False)
    assert healthy.protects_data is production(**change).production


@pytest.mark.parametrize(
    ("mark", "ca", "gossip", "removed"),
    [
        ({}, [1], [1], 0),
        (HEALTHY, [1], [1], 0),
        (stash("consul-healthy", {"gossipKeys": [2.0, 1.0]}), [1], [2, 1], 0),
        (stash("consul-healthy", {"gossipKeys": [1.0], "caKeys": [3.0, 2.0], "removedCas": 1.0}), [3, 2], [1], 1),
    ],
    ids=["none", "of a version without generations", "with those of the gossip key", "with generations"],
)
def test_the_mark_has_the_keys_that_every_agent_confirmed(
    mark: dict[str, Any], ca: list[int], gossip: list[int], removed: int
) -> None:
    state = recorded(production(), attempt=0.0 if not mark else 1.0) | mark
    settings = production(ca_keys=(3, 4), gossip_keys=(1, 2))
    known = after(settings, state)
    assert known.generations == FIRST_KEYS | {"caKeys": ca, "gossipKeys": gossip}
    assert known.confirmed.removed_cas == removed


def test_a_cluster_that_was_never_healthy_has_the_keys_declared() -> None:
    settings = production(ca_keys=(5,), gossip_keys=(2, 3), metrics_keys=(4,))
    first = after(settings, {})
    declared = {"caKeys": [5], "gossipKeys": [2, 3], "metricsKeys": [4]}
    assert first.generations == FIRST_KEYS | declared
    assert first.confirmed.removed_cas == 0


def test_the_storage_class_of_volumes_that_grow_is_read_if_the_cluster_runs() -> None:
    larger, state = production(storage_size="11Gi"), recorded(production(storage_size="10Gi"))
    assert after(larger, state | HEALTHY).enlarged_class == "fast"
    assert after(larger, state).enlarged_class == ""
    assert after(larger, state | HEALTHY, connected=False).enlarged_class == ""
    assert after(production(storage_size="10240Mi"), state | HEALTHY).enlarged_class == ""
    assert after(development(storage_size="11Gi"), recorded(development()) | HEALTHY).enlarged_class == ""


OTHER_IMAGE = stash("consul-healthy", {"image": "hashicorp/consul:1.21.1"})
OTHER_TOKENS = {"agent_keys": (2, 1)}


@pytest.mark.parametrize(
    ("changes", "before", "confirmed", "prepares"),
    [
        (OTHER_TOKENS, {}, HEALTHY, True),
        (SNAPSHOTS, {}, OTHER_IMAGE, True),
        ({}, {}, HEALTHY, False),
        ({}, {}, OTHER_IMAGE, False),
        # Early versions did not confirm the image.
        (SNAPSHOTS, {}, HEALTHY, False),
        (OTHER_TOKENS, {}, {}, False),
        # The update brings servers back.
        (OTHER_TOKENS | {"allow_degraded": True}, {}, HEALTHY, False),
        # The ACLs work only after the last server has restarted.
        (SNAPSHOTS, {"acl_enabled": False}, OTHER_IMAGE, False),
        (SNAPSHOTS, {}, stash("consul-healthy", {"image": "hashicorp/consul:1.21.1", "aclEnabled": False}), False),
    ],
    ids=[
        *("other tokens", "upgrade", "other settings", "upgrade without snapshots", "upgrade from an early version"),
        *("never healthy", "degraded", "new ACLs", "interrupted"),
    ],
)
def test_running_servers_prepare_other_tokens_and_an_upgrade(
    changes: dict[str, Any], before: dict[str, Any], confirmed: dict[str, Any], prepares: bool
) -> None:
    state = recorded(development(**before)) | confirmed
    assert after(development(**changes), state).prepares is prepares


def test_tokens_stay_while_servers_may_be_missing() -> None:
    state = recorded(production()) | HEALTHY
    degraded, whole = (production(allow_degraded=each, **OTHER_TOKENS) for each in (True, False))
    assert "while allowDegraded is true" in refused(degraded, state)
    assert not refused(whole, state)


def test_an_update_after_an_interrupted_one_is_counted() -> None:
    changed = production(agent_keys=(2, 1))
    confirmed = stash("consul-healthy", {"agentKeys": [1.0]})
    state = recorded(changed) | confirmed
    assert after(changed, recorded(production()) | confirmed).interruptions == 0
    again = after(changed, state)
    assert again.interruptions == 1
    # The number stays, so that the pre-flight check does not run once more.
    finished = stash("consul", again.record) | stash("consul-healthy", {"agentKeys": [2.0, 1.0]})
    assert after(changed, finished).interruptions == 1


def test_tokens_of_an_update_that_was_never_healthy_are_revoked_too() -> None:
    assert after(production(), recorded(production(), accessors=["a"])).last.accessors.following([]).revoked == {"a"}


def test_tokens_that_were_ever_declared_are_revoked_unless_they_are_declared() -> None:
    state = recorded(production(), accessors=["a", "b"], revokedAccessors=["c"]) | HEALTHY
    assert after(production(), state).last.accessors.following(["b", "d"]) == ({"b", "d"}, {"a", "c"})


def test_other_changes_belong_to_the_same_attempt() -> None:
    changed = production(client_resources={"requests": {"cpu": "1"}}, client_replicas=5, certificate_keys=(2,))
    assert facts(after(changed, recorded(production()))) == (False, 1, 3)


def test_a_change_from_a_private_key_to_an_issuer_starts_over() -> None:
    given = production(ca_certificates={"1": "CA"}, ca_private_keys={"1": "KEY"})
    issued = production(ca_certificates={"1": "CA"}, ca_issuers={"1": "consul-ca"})
    assert after(issued, recorded(given)).starts_over
    # The servers do not know the private key.
    renewed = production(ca_certificates={"1": "CA"}, ca_private_keys={"1": "THE SAME KEY"})
    assert not after(renewed, recorded(given)).starts_over


@pytest.mark.parametrize("unused", [("e",), ()], ids=["moved", "fewer"])
def test_other_nodes_start_over_even_if_they_have_no_server(unused: tuple[str, ...]) -> None:
    before, changed = (production(storage_class="", storage_nodes=("a", "b", "c", *last)) for last in ("d", unused))
    assert facts(after(changed, recorded(before))) == (False, 2, 3)


@pytest.mark.parametrize("servers", [3, 7])
def test_another_number_of_servers_starts_over(servers: int) -> None:
    known = after(production(server_replicas=servers), recorded(production(server_replicas=5)))
    assert facts(known) == (False, 2, servers)


def test_a_volume_that_a_removed_server_has_used_stays() -> None:
    nodes = ("a", "b", "c", "d", "e")
    five, three = (production(storage_class="", storage_nodes=nodes, server_replicas=number) for number in (5, 3))
    known = after(three, stash("consul", after(five, {}).record) | HEALTHY)
    assert (known.attempt, known.servers_so_far) == (1, 5)
    # Unless its node leaves the list.
    shorter = production(storage_class="", storage_nodes=nodes[:4], server_replicas=3)
    assert after(shorter, stash("consul", known.record) | HEALTHY).servers_so_far == 4


def test_the_namespace_of_an_earlier_attempt_cannot_come_back() -> None:
    wrong, right = production(namespace="wrong"), production(namespace="right")
    over = after(right, recorded(wrong))
    state = stash("consul", over.record)
    assert over.record["namespaces"] == ["wrong", "right"]
    assert after(right, state) == over
    assert after(production(namespace="third"), state).record["namespaces"] == ["wrong", "right", "third"]
    assert "namespace cannot go back to wrong" in refused(wrong, state)


def test_a_healthy_cluster_never_starts_over() -> None:
    changed = production(storage_class="other")
    assert facts(after(changed, recorded(production()) | HEALTHY)) == (True, 1, 3)


def test_a_cluster_of_an_earlier_version_was_healthy() -> None:
    nodes = production(storage_class="", storage_nodes=("a", "b", "c", "d", "e"))
    known = after(production(storage_class="other"), stash("consul", recorded_settings(nodes)))
    assert facts(known) == (True, 0, 5)
    # Also if the update to this version fails before the health check.
    state = stash("consul", known.record)
    assert after(production(storage_class="other"), state) == known


def test_the_largest_number_of_servers_is_remembered() -> None:
    state = recorded(production(), serversSoFar=5.0) | HEALTHY
    assert after(production(), state).servers_so_far == 5
    assert after(production(server_replicas=7), state).servers_so_far == 7


def test_two_clusters_of_one_name_are_told_apart_by_their_parents() -> None:
    theirs = {
        urn.replace("::consul-cluster::", "::consul-cluster::their:index:Parent$"): item
        for urn, item in (recorded(production()) | HEALTHY).items()
    }
    clusters = dict(
        clusters_named(
            "consul", {urn: item["outputs"] for urn, item in (recorded(production(), attempt=2.0) | theirs).items()}
        )
    )
    assert {type_: facts(update_of("consul", production(), own)) for type_, own in clusters.items()} == {
        COMPONENT_TYPE: (False, 2, 3),
        f"their:index:Parent${COMPONENT_TYPE}": (True, 1, 3),
    }


class Backend:
    """Answers after some failures, like a file:// backend to which the engine writes at the same time."""

    def __init__(self, failures: int) -> None:
        self.failures = failures

    def invoke(self, function: str, arguments: dict[str, str]) -> SimpleNamespace:
        assert function.endswith("readStackResourceOutputs")
        assert arguments["stackName"].count("/") == 2
        self.failures -= 1
        if self.failures >= 0:
            raise RuntimeError("failed to load checkpoint: EOF")
        return SimpleNamespace(value={"outputs": recorded(production()) | HEALTHY})


@pytest.mark.parametrize("failures", [0, 1, 5, 100])
def test_a_read_of_the_state_that_fails_is_tried_again(failures: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pulumi.runtime, "invoke", Backend(failures).invoke)
    monkeypatch.setattr("consul_cluster.engine.stack._READ_INTERVAL_SECONDS", 0)
    if failures == 100:
        with pytest.raises(RuntimeError, match="EOF"):
            update_of("consul", production(), read_state())
    else:
        assert update_of("consul", production(), read_state()).healthy


def test_only_the_stash_of_this_name_is_read() -> None:
    state = recorded(development()) | stash("other-healthy", True)
    assert not after(development(), state).healthy


def test_the_servers_addresses_are_those_of_the_cluster_in_the_same_namespace() -> None:
    state = server_addresses("consul", **{"consul-0": "10.96.0.1"})
    state |= server_addresses("other", "other:index:Other$", **{"consul-0": "10.96.0.2"})
    assert after(development(), state).addresses == {"consul-0": "10.96.0.1"}
    assert after(development(namespace="other"), state).addresses == {"consul-0": "10.96.0.2"}
    assert after(development(), {}).addresses == {}


@pytest.mark.parametrize("data", [None, {"consul-0.json": "{"}, {"consul-0.json": "{}"}, {"consul-0.json": "[]"}])
def test_a_config_map_that_somebody_changed_has_no_addresses(data: dict[str, str] | None) -> None:
    outputs = {"metadata": {"namespace": "consul"}, "data": data}
    state = in_state("kubernetes:core/v1:ConfigMap", "consul-addresses", outputs)
    assert after(development(), state).addresses == {}


def test_the_addresses_of_load_balancers_are_not_those_of_services() -> None:
    data = {"consul-0.json": '{"advertise_addr": "192.0.2.1"}'}
    outputs = {"metadata": {"namespace": "consul"}, "data": data}
    state = in_state("kubernetes:core/v1:ConfigMap", "consul-addresses-lb", outputs)
    assert after(development(), state).load_balanced == {"consul-0": "192.0.2.1"}
    assert after(development(), state).addresses == {}


def test_a_setting_of_a_later_version_does_not_make_a_cluster_start_over() -> None:
    """Whoever adds the setting, its default has the effect that the servers have without it."""
    known = after(development(), {}).record
    for key in known[SERVER_SETTINGS].keys() - {"environment", "storageNodes"}:
        earlier = {other: value for other, value in known[SERVER_SETTINGS].items() if other != key}
        assert after(development(), stash("consul", {**known, SERVER_SETTINGS: earlier})).attempt == 1
    earlier = {key: value for key, value in known[SERVER_SETTINGS].items() if key != "logLevel"}
    state = stash("consul", {**known, SERVER_SETTINGS: earlier})
    assert after(development(log_level="debug"), state).attempt == 2


# The default image of the commit that has written the hashes below.
FORMAT_2_IMAGE = "hashicorp/consul:1.22.6"

ADDITIONS: dict[str, Any] = {
    "log_json": True,
    "extra_environment": {"TZ": "UTC"},
    "server_addresses": ("10.0.0.1", "10.0.0.2", "10.0.0.3"),
    "tolerations": ({"key": "a", "operator": "Exists"},),
    "server_resources": {"requests": {"cpu": "1"}},
}


@pytest.mark.parametrize(
    ("settings", "written"),
    [
        (production(image=FORMAT_2_IMAGE, server_resources=development().server_resources), "535a0cbe9111297a"),
        (development(image=FORMAT_2_IMAGE, storage_nodes=("a", "b", "c")), "7eb47b68264239ea"),
        (production(image=FORMAT_2_IMAGE, **ADDITIONS), "4067d1bd9c9cbb0a"),
    ],
    ids=["production", "development", "with additions"],
)
def test_a_record_of_format_2_does_not_make_a_cluster_start_over(settings: Settings, written: str) -> None:
    """The hashes are those that commit 5e120b3 has written for these settings."""
    record = {key: value for key, value in after(settings, {}).record.items() if key != SERVER_SETTINGS}
    state = stash("consul", {**record, "servers": written})
    assert after(settings, state).attempt == 1
    assert after(settings.model_copy(update={"log_level": "debug"}), state).attempt == 2
    assert after(settings.model_copy(update={"storage_size": "11Gi"}), state).attempt == 2
