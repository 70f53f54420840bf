"""Settings that are parsed from a development stack's configuration, and the error for an invalid one."""

import json

import pytest

from consul_cluster.all_settings import Settings
from consul_cluster.settings import PROJECT, SettingsError
from consul_cluster.settings.problems import NOT_SHOWN

_REQUIRED = {"environment": "development", "storageNodes": '["a", "b", "c"]'}


def parse(others: dict[str, str]) -> Settings:
    """Return the required settings and others, given as in a stack's configuration."""
    return Settings.parse(_REQUIRED | others)


def assert_refused(others: dict[str, str], key: str, value: str) -> None:
    """Check that a value, as JSON, is one error with the key, the part of the value that is wrong, and what to do."""
    given = json.loads(value)
    text = given if isinstance(given, str) else value
    with pytest.raises(SettingsError) as raised:
        parse(others | {key: text}).check_new_cluster()
    (problem,) = raised.value.problems
    assert str(problem).startswith(f"{PROJECT}:{key}")
    assert problem.value is NOT_SHOWN or json.dumps(problem.value, default=str).strip('"') in json.dumps([given, text])
    assert problem.allowed or problem.reason
    assert "pydantic" not in str(raised.value)
