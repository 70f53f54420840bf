"""A stack's configuration, whose values are strings, and the errors for all of its keys."""

import json
from contextlib import suppress

import pytest
from hypothesis import assume, example, given
from hypothesis import strategies as st

from consul_cluster.all_settings import Settings
from consul_cluster.settings import Problem, SettingsError
from tests.support.parsed_settings import parse
from tests.support.settings import as_config


def test_a_program_may_use_lists() -> None:
    settings = Settings(environment="development", storage_nodes=["a", "b", "c"])
    assert settings.storage_nodes == ("a", "b", "c")


def test_all_invalid_keys_are_reported_at_once() -> None:
    with pytest.raises(SettingsError) as raised:
        parse({"serverReplicas": "x", "image": "consul", "colour": "red"})
    assert {problem.key for problem in raised.value.problems} == {"serverReplicas", "image", "colour"}


KEYS = sorted(field.alias or "" for field in Settings.model_fields.values())
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(st.characters(codec=None)),
    lambda values: st.lists(values) | st.dictionaries(st.text(), values),
)


ACCEPTED = [
    *(("serverReplicas", 1), ("logJson", True), ("certificateValidityHours", 9000), ("clientKind", "DaemonSet")),
    *(("domain", "consul.example.com"), ("storagePath", "/data"), ("image", "a.example/b:1"), ("storageSize", "20Gi")),
    *(("priorityClass", "high"), ("clientMaxUnavailable", "25%"), ("snapshotTestSchedule", "0 3 * * 1")),
    *(("ingressHost", "a.example.com"), ("uiMetricsUrl", "http://prometheus.monitoring:9090")),
]

# The longest documentation of allowed values, and the value itself, cut off.
MOST_CHARACTERS = 600


@given(st.dictionaries(st.sampled_from(KEYS), st.text() | JSON.map(json.dumps)))
@example({"tolerations": "[" * 300 + "]" * 300})
@example({"tolerations": "[" * 100_000})
@example({"ingressAnnotations": r'{"a": "\ud800"}'})
@example({"serverReplicas": "1" * 5000})
def test_any_configuration_is_valid_or_an_error_that_names_keys(config: dict[str, str]) -> None:
    problems: list[Problem] = []
    try:
        settings = Settings.parse(config)
    except SettingsError as error:
        problems = error.problems
        assert all(len(str(problem)) < MOST_CHARACTERS for problem in problems)
    else:
        assert Settings.parse(as_config(settings.model_dump(mode="json", by_alias=True, exclude_none=True))) == settings
    assert {problem.key for problem in problems} <= set(KEYS)
    assert problems or config["environment"].strip().lower() == "development"


@given(st.dictionaries(st.sampled_from([entry.name for entry in Settings.entries()]), JSON))
def test_any_arguments_are_valid_or_an_error(arguments: dict[str, object]) -> None:
    with suppress(SettingsError):
        Settings(**({"environment": "development", "storage_class": "standard"} | arguments))


@given(st.text(), st.text() | JSON.map(json.dumps))
def test_any_unknown_key_is_an_error(key: str, value: str) -> None:
    assume(key not in KEYS)
    with pytest.raises(SettingsError, match=r"no such setting|Helm chart"):
        parse({key: value})


@given(st.sampled_from(ACCEPTED), st.data())
def test_what_is_accepted_with_spaces_and_quotes_is_the_same(entry: tuple[str, object], data: st.DataObject) -> None:
    key, value = entry
    spaces = data.draw(st.text(" \n\t", max_size=3))
    text = value if isinstance(value, str) else json.dumps(value)
    assert parse({key: f"{spaces}{text}{spaces}"}) == parse({key: text})
    if not isinstance(value, str):
        assert parse({key: json.dumps(text)}) == parse({key: text})


@pytest.mark.parametrize("key", ["serverReplicas", "aclEnabled", "storageNodes", "serverResources"])
def test_the_text_null_is_not_taken_for_the_default(key):
    with pytest.raises(SettingsError, match=f'{key} = "null" cannot be used'):
        parse({key: "null"})
