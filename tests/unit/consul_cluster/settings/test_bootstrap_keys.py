"""The keys of proxy-defaults for Envoy's bootstrap."""

import json
from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.addons.mesh.bootstrap_keys import tracing_in
from consul_cluster.settings import SettingsError
from consul_cluster.settings.problems import Refusal
from tests.support.parsed_settings import parse
from tests.support.settings import as_config

CLUSTERS = "envoy_extra_static_clusters_json"


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"http": {}}, "it must be a string"),
        ('{\n"a": }', "its line 2"),
        ("[{}]", "it must have JSON objects"),
        ("{},{}", "it has several"),
        pytest.param("[" * 9999, "its (JSON is nested|line 1)", id="deep"),
    ],
)
def test_a_wrong_value_is_refused_with_its_key(value, message):
    with pytest.raises(SettingsError, match=rf"configEntries\[0\].Config.envoy_tracing_json cannot be used: {message}"):
        parse(as_config({"configEntries": [{"Kind": "proxy-defaults", "Config": {"envoy_tracing_json": value}}]}))


@given(
    st.lists(st.integers(1, 65535), max_size=9),
    st.sampled_from(["port_value", "portValue"]),
    st.sampled_from([int, str]),
)
def test_each_collector_has_its_port(ports, key, form):
    text = ",\r\n".join(json.dumps({"endpoints": [{"address": {key: form(port)}}]}) for port in ports)
    assert tracing_in({CLUSTERS: text}).ports == sorted({*ports})


@given(st.text('{}[]",:a1 \n'))
def test_any_text_gives_objects_or_a_refusal(text):
    with suppress(Refusal):
        assert all(isinstance(each, dict) for each in tracing_in({CLUSTERS: text}).clusters)
