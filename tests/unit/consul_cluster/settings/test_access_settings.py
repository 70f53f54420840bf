"""ACLs, and the tokens and logins of other projects."""

import pytest

from tests.support.parsed_settings import assert_refused, parse

PRODUCTION = {"environment": "production"}
SHOP = {"clientNamespaces": '["shop"]'}


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param(PRODUCTION, "aclEnabled", "false", id="no ACLs in production"),
        pytest.param({}, "serviceTokens", '["web", "web"]', id="a service twice"),
        pytest.param({}, "serviceTokens", '["web", "web/2", "web/2"]', id="a service's token twice"),
        pytest.param({}, "serviceTokens", '["consul"]', id="the servers' own service"),
        pytest.param({}, "serviceTokens", '["consul/2"]', id="another token of the servers' own service"),
        pytest.param({}, "serviceTokens", '["Web"]', id="a service in capitals"),
        pytest.param({}, "registerPods", "true", id="registration without a namespace"),
        pytest.param(SHOP, "serviceLogins", '["web"]', id="a login without a namespace"),
        pytest.param(SHOP, "serviceLogins", '["shop/web", "shop/web"]', id="a login twice"),
        pytest.param(SHOP, "serviceLogins", '["shop/consul"]', id="a login for the servers' own service"),
        pytest.param(SHOP, "serviceLogins", '["shop/a.b"]', id="a login for a service with a dot"),
        pytest.param(SHOP, "serviceLogins", '["other/web"]', id="a login from a namespace that cannot call Consul"),
        pytest.param(SHOP | {"aclEnabled": "false"}, "serviceLogins", '["shop/web"]', id="a login without ACLs"),
        pytest.param({"aclEnabled": "false"}, "serviceTokens", '["web"]', id="a service's token without ACLs"),
        pytest.param({}, "chartNamespace", '"Gateways"', id="the chart's namespace in capitals"),
        pytest.param({"aclEnabled": "false"}, "chartNamespace", '"gateways"', id="the chart without ACLs"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


def test_only_development_can_disable_acls() -> None:
    """Without this, the refusal in production would show nothing."""
    assert not parse({"aclEnabled": "false"}).acl_enabled
