"""Whose cluster a Kubernetes has, also after a refresh in the wrong context has changed the state."""

import asyncio
import base64
import json

import pulumi
import pytest

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import GOSSIP_KEY
from consul_cluster.state.update import Update
from consul_cluster.update.ownership import locate
from consul_cluster.update.plan import Found
from consul_cluster.update.rules.live_refusals import RECREATES
from tests.support.graph import in_state, record_of
from tests.support.scripts import write_program

CONFIG = {"kind": "ConfigMap", "immutable": True, "metadata": {"name": "consul-1a2b3c4d", "uid": "1"}}
SERVICE = {"kind": "Service", "metadata": {"name": "consul", "uid": "of the other cluster"}}


@pytest.mark.parametrize(
    ("recorded", "live", "key", "recreates", "expected"),
    [
        ([CONFIG], [CONFIG], None, "", Found.OWN),
        ([CONFIG], [], None, "", Found.NOTHING),
        ([CONFIG], [], None, "true", Found.NOTHING),
        ([], [], None, "", Found.NOTHING),
        ([], [], None, "false", Found.NOTHING),
        ([], [], None, "true", None),
        ([SERVICE], [SERVICE], "other", "", Found.OTHER),
        ([SERVICE], [SERVICE], "other", "true", Found.OTHER),
        ([], [CONFIG], "own", "", Found.OWN),
    ],
)
def test_only_generated_names_and_the_key_count(tmp_path, monkeypatch, recorded, live, key, recreates, expected):
    secret = json.dumps({"data": {GOSSIP_KEY: base64.b64encode(key.encode()).decode()}}) if key else ""
    write_program(tmp_path, "kubectl", f"printf %s '{secret}'")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv(RECREATES, recreates)
    state = {urn: each for each in recorded for urn in in_state(f"kubernetes:core/v1:{each['kind']}", "consul", {})}
    update = Update(record_of({"gossipKey": fingerprint("own")}))

    async def found():
        return locate(Naming("consul", "consul"), state, update, live, pulumi.ResourceOptions())

    assert asyncio.run(found()) is expected
