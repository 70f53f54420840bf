"""The settings of cluster peering."""

import json
from typing import Any

import pytest

from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse
from tests.support.settings import as_config

WEST = {"namespace": "west", "exports": ["web"]}
PEERS = {"peers": {"west": WEST}}
MESH = {"clientNamespaces": ["shop"], "meshNamespaces": ["shop"], "registerPods": True}
RESOLVER = {"Kind": "service-resolver", "Name": "web"}


@pytest.mark.parametrize(
    ("others", "key", "value", "message"),
    [
        ({"aclEnabled": False}, "peers", {"west": WEST}, "set aclEnabled to true"),
        ({}, "peers", {"West": WEST}, "lower-case"),
        ({}, "peers", {"eu.west": WEST}, "lower-case"),
        ({}, "peers", ["west"], "a map from names"),
        ({}, "peers", {"west": WEST | {"addresses": ["10.1.0.0/16"]}}, "it has both namespace and addresses"),
        ({}, "peers", {"west": {"exports": ["web"]}}, "it has neither namespace nor addresses"),
        ({}, "peers", {"west": {"namespace": "consul"}}, "it is the namespace of this cluster"),
        ({}, "peers", {"west": WEST, "north": WEST}, "it is the namespace of west"),
        ({}, "peers", {"west": {"addresses": ["west.example.com"]}}, "CIDR"),
        ({}, "peers", {"west": WEST | {"exports": ["consul"]}}, "Consul gives no peer its servers"),
        ({}, "peers", {"west": WEST | {"exports": ["web-sidecar-proxy"]}}, "or its proxies"),
        ({}, "peers", {"west": WEST | {"exports": "web"}}, "write [web]"),
        ({}, "peers", {"west": {"namespace": "west", "export": ["web"]}}, "exports"),
        ({}, "peers", {f"p{n}": {"namespace": f"p{n}"} for n in range(101)}, "at most 100"),
        ({"serverConfig": {"connect": {"enabled": False}}}, "peers", {"west": WEST}, "switches connect off"),
        ({"serverConfig": {"peering": {"enabled": "false"}}}, "peers", {"west": WEST}, "switches peering off"),
        (PEERS, "failover", {"web": ["east"]}, "peers has no east: add it there, write one of west, or remove it here"),
        (PEERS, "failover", {"web": "west"}, "write [west]"),
        (PEERS, "failover", {"*": ["west"]}, "lower-case"),
        (PEERS, "failover", {"web": ["west", "west"]}, "it is there twice"),
        ({}, "intentions", {"db": ["shop/web"]}, "peers has no shop"),
        (MESH, "intentions", {"db": ["shop/web"]}, "shop is a namespace, and a caller has none: write web"),
        (PEERS, "intentions", {"db": ["*/web"]}, "PEER/SERVICE"),
        (PEERS, "peerSilenceSeconds", 5, "0, or 10 to 86400"),
        (PEERS, "configEntries", [{"Kind": "exported-services"}], "move its services to peers"),
        (
            PEERS | MESH | {"failover": {"web": ["west"]}},
            "configEntries",
            [RESOLVER | {"redirect": {"service": "next"}}],
            "remove one of the two",
        ),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, Any], key: str, value: Any, message: str) -> None:
    assert_refused(as_config(others), key, json.dumps(value))
    with pytest.raises(SettingsError) as raised:
        parse(as_config(others | {key: value}))
    assert message in str(raised.value)


def test_an_export_lists_its_peers() -> None:
    peers = {
        "west": WEST,
        "north": {"addresses": ["10.1.0.0/16"], "exports": ["web", "*"]},
        "south": {"namespace": "s"},
    }
    assert parse(as_config({"peers": peers})).exports == {"*": ["north"], "web": ["north", "west"]}


def test_exports_by_a_config_entry_stay_possible() -> None:
    entry = {"Kind": "exported-services", "Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]}
    assert parse(as_config({"peers": {"west": {"namespace": "west"}}, "configEntries": [entry]})).config_entries


@pytest.mark.parametrize(
    ("settings", "gateway"),
    [(PEERS, False), (MESH | {"peers": {"west": {"namespace": "w"}}}, False), (MESH | PEERS, True)],
)
def test_a_mesh_that_exports_has_a_gateway(settings: dict[str, Any], gateway: bool) -> None:
    assert parse(as_config(settings)).has_mesh_gateway == gateway
