"""A cluster runs the programs of only those add-ons that it uses, or once used."""

import json
from pathlib import Path

import pytest

from consul_cluster import addons
from consul_cluster.update.this_update import update_of
from tests.support.add_ons import added
from tests.support.graph import declare, development, in_state, production, stash

ADD_ONS = Path(addons.__file__).parent
MESH = {"client_namespaces": ["shop"], "register_pods": True, "mesh_namespaces": ["shop"]}
PEERS = {"peers": {"west": {"namespace": "west"}}}
ALL_STEPS = ["apply_entries.sh", "apply_peers.sh", "remove_synced.sh", "remove_mesh.sh"]


def with_edited_programs(monkeypatch, settings):
    """Return the inputs of a cluster's resources after an edit of every program of every add-on."""
    read_text = Path.read_text

    def edited(path, *arguments, **options):
        is_program = path.suffix in (".sh", ".jq", ".py") and path.resolve().is_relative_to(ADD_ONS.resolve())
        return read_text(path, *arguments, **options) + ("edited\n" if is_program else "")

    monkeypatch.setattr(Path, "read_text", edited)
    # With another state than the caller's, the result does not come from the cache.
    return declare(settings, stash("other", 1)).inputs


def test_editing_the_programs_of_add_ons_changes_nothing_in_a_plain_cluster(monkeypatch):
    before = declare(production()).inputs
    assert with_edited_programs(monkeypatch, production()) == before


def test_editing_them_changes_a_mesh_but_restarts_no_agent(monkeypatch):
    before = declare(development(**MESH)).inputs
    after = with_edited_programs(monkeypatch, development(**MESH))
    changed = {name for name in before if before[name] != after[name]}
    assert {"ConfigMap consul-hooks", "ConfigMap consul-mesh-sync"} <= changed
    assert [name for name in changed if name.startswith("StatefulSet")] == []


def update_after(state, settings):
    return update_of("consul", settings, {urn: resource["outputs"] for urn, resource in state.items()})


def steps(state, **changes):
    settings = development(**changes)
    return [step.program.name for step in added(settings, update_after(state, settings)).acl_steps]


def recorded(state=None, **changes):
    """Return the state after an update with these settings."""
    return stash("consul", declare(development(**changes), state).inputs["Stash consul"]["input"])


@pytest.mark.parametrize(
    ("changes", "step"),
    [
        ({"intentions": {"db": ["web"]}}, "apply_entries.sh"),
        (PEERS, "apply_peers.sh"),
        ({"external_services": {"db": ["192.0.2.1:5432"]}}, "remove_synced.sh"),
        (MESH, "remove_mesh.sh"),
    ],
)
def test_an_add_on_that_is_turned_off_cleans_up(changes, step):
    assert steps(recorded(**changes)) == [step]


def test_it_cleans_up_also_after_a_failed_update():
    assert steps(recorded(recorded(**PEERS))) == ["apply_peers.sh"]


def test_the_entries_of_teams_go_with_their_setting():
    assert steps(recorded(**MESH, team_rules=True), **MESH) == ["apply_entries.sh"]


def of_format_5(files=(), variables=None, succeeded=1, mounted="consul-acl-1"):
    """Return the state of a version that recorded no add-ons."""
    record = {
        key: value for key, value in next(iter(recorded().values()))["outputs"]["input"].items() if key != "usedAddOns"
    }
    metadata = {"namespace": "consul", "name": "consul-acl-1"}
    environment = [{"name": name, "value": value} for name, value in ({"PEERS": ""} | (variables or {})).items()]
    pod = {"containers": [{"env": environment}], "volumes": [{"emptyDir": {}}, {"configMap": {"name": mounted}}]}
    job = {"metadata": metadata, "spec": {"template": {"spec": pod}}, "status": {"succeeded": succeeded}}
    data = dict.fromkeys(["revoked", "consul-cluster-server.json", *files], "")
    return (
        stash("consul", record)
        | in_state("kubernetes:core/v1:ConfigMap", "consul-acl", {"metadata": metadata, "data": data})
        | in_state("kubernetes:batch/v1:Job", "consul-acl", job)
    )


@pytest.mark.parametrize(
    ("traces", "expected"),
    [
        ({}, []),
        ({"files": ["entries"]}, ["apply_entries.sh"]),
        ({"variables": {"TEAM_SERVICES": "shop/web"}}, ["apply_entries.sh"]),
        ({"variables": {"PEERS": "west"}}, ["apply_peers.sh"]),
        ({"files": ["consul-cluster-sync.json"]}, ["remove_synced.sh"]),
        ({"files": ["consul-cluster-mesh-sync.json"]}, ["remove_mesh.sh"]),
        ({"succeeded": 0}, ALL_STEPS),
        ({"mounted": "consul-acl-0"}, ALL_STEPS),
    ],
    ids=json.dumps,
)
def test_the_acl_job_of_an_earlier_version_tells_what_was_used(traces, expected):
    assert steps(of_format_5(**traces)) == expected


@pytest.mark.parametrize("kind", ["Job", "ConfigMap"])
def test_all_add_ons_clean_up_if_an_earlier_version_has_lost_its_traces(kind):
    assert steps({urn: each for urn, each in of_format_5().items() if f":{kind}::" not in urn}) == ALL_STEPS


@pytest.mark.parametrize("succeeded", [0, 1])
def test_an_add_on_that_only_the_job_lists_cleans_up(succeeded):
    state = of_format_5(variables={"USED_ADD_ONS": "config_entries mesh"}, succeeded=succeeded)
    assert steps(state) == ["apply_entries.sh", "remove_mesh.sh"]
    assert steps(state | recorded(**PEERS)) == ["apply_entries.sh", "apply_peers.sh", "remove_mesh.sh"]


def test_a_job_that_is_not_refreshed_after_an_adoption_lists_nothing():
    job = in_state("kubernetes:batch/v1:Job", "consul-acl", {"metadata": {"namespace": "consul"}})
    assert steps(recorded() | job) == []
