"""The settings of intentions, config entries and access logs."""

import json
from typing import Any

import pytest

from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse
from tests.support.settings import as_config

API = {"Kind": "service-defaults", "Name": "api"}


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("intentions", {"db": "web"}, '.db = "web" cannot be used: it is not a list; write [web]'),
        ("intentions", {"db": ["Web"]}, '.db[0] = "Web" cannot be used; allowed: the name of a service'),
        ("intentions", {"db": ["web.shop"]}, "allowed: the name of a service"),
        ("intentions", {"db-*": ["web"]}, '["db-*"] cannot be used; allowed: the name of a service'),
        ("intentions", {"db": ["web", "web"]}, "it is there twice"),
        ("intentions", ["db"], "such as {db: [web]}"),
        ("configEntries", API, "it is a map"),
        ("configEntries", ["api"], "a list of config entries"),
        ("configEntries", [{"Name": "api"}], "[0] cannot be used: it has no Kind"),
        ("configEntries", [{"Kind": "service-router"}], "it has no Name"),
        ("configEntries", [{"kind": "ServiceRouter"}], '.kind = "ServiceRouter" cannot be used; write service-router'),
        ("configEntries", [{"Kind": "inline-certificate"}], "allowed: api-gateway, exported-services, "),
        ("configEntries", [{"apiVersion": "consul.hashicorp.com/v1alpha1"}], "it is a Kubernetes resource"),
        ("configEntries", [API | {"Name": "*"}], '[0].Name = "*" cannot be used; allowed: lower-case'),
        ("configEntries", [API | {"Name": "a b"}], "allowed: lower-case"),
        ("configEntries", [API | {"name": "db"}], "[0].Name cannot be used: it is there twice"),
        ("configEntries", [API | {"meta": "team"}], "[0].meta cannot be used: it must be a map"),
        ("configEntries", [API | {"Kind": "proxy-defaults"}], "write global"),
        ("configEntries", [API, {"kind": "service-defaults", "name": "api"}], "service-defaults/api is there twice"),
        ("configEntries", [{"Kind": "mesh"}, {"Kind": "mesh", "Name": "mesh"}], "mesh/mesh is there twice"),
        ("meshAccessLogs", "json", "true or false"),
    ],
)  # fmt: skip
def test_an_invalid_setting_is_one_error(key: str, value: Any, message: str) -> None:
    assert_refused({}, key, json.dumps(value))
    with pytest.raises(SettingsError) as raised:
        parse(as_config({key: value}))
    assert message in str(raised.value)


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        ({"aclEnabled": False}, "intentions", {"db": ["web"]}),
        ({"aclEnabled": False}, "configEntries", [API]),
        ({"aclEnabled": False}, "meshAccessLogs", True),
        ({"intentions": {"db": ["web"]}}, "configEntries", [{"kind": "service-intentions", "name": "db"}]),
        ({"meshAccessLogs": True}, "configEntries", [{"Kind": "proxy-defaults", "access_logs": {"enabled": False}}]),
    ],
)
def test_a_conflict_is_one_error(others: dict[str, Any], key: str, value: Any) -> None:
    assert_refused(as_config(others), key, json.dumps(value))


def test_the_forms_that_pulumi_config_set_stores_are_accepted() -> None:
    settings = parse({"intentions": '{db: [web, "*"]}', "configEntries": "[{kind: proxy-defaults, mode: direct}]"})
    assert settings.intentions == {"db": ("web", "*")}
    assert settings.config_entries == ({"Kind": "proxy-defaults", "Name": "global", "mode": "direct"},)
