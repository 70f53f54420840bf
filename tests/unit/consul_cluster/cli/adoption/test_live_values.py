"""What a cluster shows of the state that its stack has lost."""

import base64
import json
from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.adoption import live_values
from consul_cluster.settings.generations import KEY_SETTINGS
from tests.support.add_ons import tokens_of
from tests.support.graph import declare, development, production

NAMING = Naming("consul", "shop")


def secret(name: str, created: int, **files: str) -> dict[str, Any]:
    data = {file: base64.b64encode(text.encode()).decode() for file, text in files.items()}
    return {"metadata": {"name": name, "creationTimestamp": f"2026-12-0{created}"}, "data": data}


def test_passwords_give_the_keys_and_tokens_of_the_cluster() -> None:
    settings = production(gossip_keys=(3, 2), agent_keys=(2, 1))
    tokens = tokens_of(settings)
    seeds = {1: "one", 2: "two"}
    requests = {
        f"{token.accessor_id(seeds[generation])}.json": json.dumps(token.request(seeds[generation], generation))
        for token in tokens.values()
        for generation in token.generations
    }
    management = tokens["management"].secret_id(seeds[1])
    acl = json.dumps({"acl": {"tokens": {"agent_recovery": "R", "initial_management": management}}})
    secrets = [
        secret("consul-gossip", 1, **{"local.keyring": json.dumps(["K3=", "K2="])}),
        secret("consul-agent-acl", 1, **{"server-acl.json": acl}),
        secret("consul-acl-0000000b", 2, **requests),
        # A refused update has left it.
        secret("consul-acl-0000000a", 3, **{"other.json": "{}"}),
        secret("consul-snapshot-passwords-0000000a", 1, **{"01": "P1", "02": "P2"}),
        {"metadata": {"name": "other", "creationTimestamp": "2026-12-01"}, "data": {"keystore": "/w=="}},
    ]
    generations = {setting: [*getattr(settings, name)] for setting, name in _names()}
    found = live_values.passwords(NAMING, generations, secrets)
    assert {name: found[name] for name in found if "acl" not in name} == {
        "consul-gossip-3": "K3=",
        "consul-gossip-2": "K2=",
        "consul-snapshot": "P1",
        "consul-snapshot-2": "P2",
    }
    adopted = {1: found["consul-acl"], 2: found["consul-acl-2"]}
    assert ["recovery" in json.loads(seed) for seed in adopted.values()] == [False, True]
    for token in tokens.values():
        for generation in token.generations:
            assert token.request(adopted[generation], generation) == token.request(seeds[generation], generation)


def _names() -> list[tuple[str, str]]:
    return [(setting, "".join(f"_{c.lower()}" if c.isupper() else c for c in setting)) for setting in KEY_SETTINGS]


def agents(claim: str, sub_path: str = "", **environment: str) -> dict[str, Any]:
    """Return a StatefulSet with this name of its claim template, and this folder on the volume."""
    container = {
        "name": "consul",
        "volumeMounts": [{"name": "tls"}, {"name": claim, "subPathExpr": sub_path}],
        "env": [{"name": name, "value": value} for name, value in environment.items()],
    }
    return {
        "metadata": {"name": "consul"},
        "spec": {
            "volumeClaimTemplates": [{"metadata": {"name": claim}}],
            "template": {"spec": {"containers": [container]}},
        },
    }


@pytest.mark.parametrize(("claim", "attempt"), [("data", 1), ("data-3", 3)])
def test_the_claims_show_the_attempt_and_the_servers_so_far(claim: str, attempt: int) -> None:
    names = [f"{claim}-consul-{server}" for server in range(5)] + ["data-other-9", "data-2-consul-9"]
    claims = [{"metadata": {"name": name}} for name in names]
    assert live_values.record(agents(claim), claims) == {"attempt": attempt, "serversSoFar": 5}


def test_the_folder_is_that_of_the_random_id() -> None:
    assert live_values.folder(agents("data", "shop-ff00fe01-2/$(POD_NAME)"), "shop") == {
        "id": "_wD-AQ",
        "b64Url": "_wD-AQ",
        "b64Std": "/wD+AQ==",
        "dec": "4278255105",
        "hex": "ff00fe01",
    }
    assert live_values.folder(agents("data"), "shop") == {}


def test_the_mark_says_what_runs() -> None:
    found = live_values.confirmed(agents("data", REMOVED_CAS="2"))
    assert found == {"removedCas": 2, "clientsRestartedFor": 2}


@pytest.mark.parametrize(("storage_class", "nodes"), [("fast", []), ("", ["b", "a", "b", "c"])])
def test_the_record_gets_the_volumes_that_run(storage_class: str, nodes: list[str]) -> None:
    declared = declare(development(storage_class=storage_class, storage_nodes=nodes))
    volumes = [*declared.of_kind("PersistentVolume").values()]
    found = live_values.storage(declared.inputs["StatefulSet consul"], lambda: volumes[::-1])
    assert found == {"storageClass": storage_class, "storageNodes": nodes}
