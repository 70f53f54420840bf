"""A service name with instances from several sources is a problem, unless `serviceLogins` lists them all."""

import pytest

from consul_cluster.cli.merged_names import judge_name

EXTERNAL = {"externalServices": {"api": ["192.0.2.1:80"]}}
BOTH = "api has instances in the namespaces bank and shop"
MIXED = "api has instances in the namespace shop and in externalServices"


@pytest.mark.parametrize(("namespaces", "settings"), [(["shop"], {}), ([], EXTERNAL)])
def test_a_name_with_one_source_is_not_reported(namespaces, settings):
    assert judge_name("api", namespaces, settings) is None


@pytest.mark.parametrize(
    ("namespaces", "settings", "sources", "owners"),
    [(["shop", "bank"], {}, BOTH, ["bank/api", "shop/api"]), (["shop"], EXTERNAL, MIXED, ["shop/api"])],
)
def test_a_name_with_two_sources_is_a_problem_until_its_owners_are_listed(namespaces, settings, sources, owners):
    text, remedy = judge_name("api", namespaces, settings)
    assert text == f"{sources}, so a request may reach any of them"
    assert f"add {', '.join(owners)} to the setting serviceLogins" in remedy
    declared = settings | {"serviceLogins": owners}
    assert judge_name("api", namespaces, declared) == (f"{sources}, as serviceLogins declares", "")
