"""Lost and old ACL tokens."""

from collections.abc import Sequence
from typing import Any

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.token_check import token_problem
from consul_cluster.resources.consul.acl_tokens import INITIAL_MANAGEMENT, LOGIN_DESCRIPTION
from tests.support.graph import development, record_of

RECORD = {"accessors": ["management", "web"], "revokedAccessors": ["old"]}
HEALTHY = {"random": INITIAL_MANAGEMENT, "web": "consul-cluster service-web", "alice": "by hand"}


@pytest.mark.parametrize(
    ("tokens", "generations", "problem"),
    [
        (HEALTHY, (1,), None),
        (HEALTHY | {"random": "renamed by hand"}, (1,), None),
        ({"random": INITIAL_MANAGEMENT}, (1,), "lacks 1 of the 2 declared tokens"),
        (HEALTHY | {"old": "consul-cluster server"}, (1,), "still has the old tokens old"),
        (HEALTHY | {"unknown": "consul-cluster server"}, (1,), "still has the old tokens unknown"),
        (HEALTHY | {"first": INITIAL_MANAGEMENT}, (1,), "still has the old tokens first"),
        (HEALTHY | {"first": INITIAL_MANAGEMENT}, (2, 1), None),
        ({"random": INITIAL_MANAGEMENT, "old": ""}, (1,), "lacks 1 of the 2 declared tokens and still has the old"),
        (HEALTHY | {"web": "powerless"}, (1,), "lacks the policy of the tokens powerless"),
    ],
    ids=[
        "healthy",
        "renamed",
        "lost",
        "old",
        "of another state",
        "old management",
        "management during a rotation",
        "lost and old",
        "policy",
    ],
)
def test_only_lost_and_old_tokens_are_a_problem(
    tokens: dict[str, str], generations: tuple[int, ...], problem: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = problem_with(monkeypatch, RECORD, tokens, generations)
    assert (found is None) is (problem is None)
    assert (problem or "") in (found or "")


@pytest.mark.parametrize(
    ("methods", "problem"),
    [
        (["shop_web"], None),
        ([], "lacks the auth methods shop_web"),
        (["shop_web", "shop_api"], "still has the old auth methods shop_api"),
    ],
    ids=["healthy", "lost", "old"],
)
def test_only_lost_and_old_auth_methods_are_a_problem(
    methods: list[str], problem: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = problem_with(monkeypatch, RECORD, HEALTHY, logins=["shop/web"], methods=methods)
    assert (found is None) is (problem is None)
    assert (problem or "") in (found or "")


def problem_with(
    monkeypatch: pytest.MonkeyPatch,
    record: dict[str, list[str]],
    tokens: dict[str, str],
    generations: tuple[int, ...] = (1,),
    logins: Sequence[str] = (),
    methods: Sequence[str] = (),
) -> str | None:
    """Return the problem if Consul has these tokens and auth methods."""
    answers = {
        "acl/token/self": {"AccessorID": "random"},
        "acl/tokens": [
            {"AccessorID": accessor, "Description": text, "Policies": [] if text == "powerless" else [{}]}
            for accessor, text in tokens.items()
        ],
        "acl/auth-methods": [
            {"Name": "by_hand", "Description": ""},
            *({"Name": name, "Description": LOGIN_DESCRIPTION} for name in methods),
        ],
    }

    def call(_server: Server, path: str) -> Any:
        return answers[path]

    monkeypatch.setattr(Server, "call", call)
    naming = Naming("consul", "shop")
    settings = development(managementKeys=generations).model_dump(mode="json", by_alias=True)
    settings["serviceLogins"] = logins
    return token_problem("dev", RecordedCluster(naming, {}, record_of(record), settings), Server(naming))
