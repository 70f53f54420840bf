"""Where pods may join the mesh."""

import pytest

from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse

SHOP = {"clientNamespaces": '["shop", "bank"]', "meshNamespaces": '["shop"]'}


@pytest.mark.parametrize(
    ("others", "said"),
    [
        ({"registerPods": "true", "clientNamespaces": '["bank"]'}, "add shop to clientNamespaces"),
        ({"registerPods": "true", "aclEnabled": "false"}, "set aclEnabled to true"),
        ({"serviceLogins": '["bank/web"]'}, "its pods cannot log in"),
    ],
)
def test_a_namespace_whose_pods_could_not_join_is_refused(others: dict[str, str], said: str) -> None:
    with pytest.raises(SettingsError, match=said) as raised:
        parse(SHOP | others)
    assert len(raised.value.problems) == 1


@pytest.mark.parametrize("login", [{"registerPods": "true"}, {"serviceLogins": '["shop/web"]'}])
def test_either_way_to_log_in_is_enough(login: dict[str, str]) -> None:
    assert parse(SHOP | login).mesh_namespaces == ("shop",)


def test_envoys_image_must_be_pinned() -> None:
    assert_refused({}, "envoyImage", '"envoyproxy/envoy:latest"')
