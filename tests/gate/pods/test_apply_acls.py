"""The program that writes policies, tokens and auth methods, in a real cluster."""

import json
import shutil
from base64 import urlsafe_b64encode
from uuid import uuid4

import pytest

from consul_cluster.resources.consul.acl_tokens import (
    ACCESS_POLICY_PREFIX,
    DESCRIPTION_PREFIX,
    INITIAL_MANAGEMENT,
    LOGIN_DESCRIPTION,
)
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.loopback_cluster import TOKEN, LoopbackCluster, loopback_cluster

DONE = (0, "")
JWT = ".".join(urlsafe_b64encode(part).decode().rstrip("=") for part in (b'{"alg":"RS256"}', b'{"sub":"a"}', b"secret"))


def token(policy: str, secret: str = "", description: str = "of the stack") -> dict:
    ids = {"AccessorID": str(uuid4()), "SecretID": secret or str(uuid4())}
    return ids | {"Description": description, "Policies": [{"Name": policy}]}


# The leader has created it, with another accessor ID.
MANAGEMENT = token("global-management", TOKEN)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with loopback_cluster(tmp_path_factory.mktemp("acls")) as running:
        yield running


def apply(cluster: LoopbackCluster, policies=None, tokens=(), revoked=(), **others: str) -> tuple[int, str]:
    folder = cluster.folder / "acl"
    shutil.rmtree(folder, ignore_errors=True)
    declared = {"own": ""} | (policies or {})
    files = {
        **{f"policies/{name}.json": json.dumps({"Name": name, "Rules": rules}) for name, rules in declared.items()},
        **{f"tokens/{each['AccessorID']}.json": json.dumps(each, indent=2) for each in (MANAGEMENT, *tokens)},
        "policies/revoked": "".join(f"{each['AccessorID']}\n" for each in revoked),
        "reviewer/ca.crt": (cluster.folder / "ca.pem").read_text(),
        "reviewer/token": JWT,
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    environment = dict.fromkeys(("LOGINS", "NAMESPACE_LOGINS", "ACCESS_LOGINS"), "") | {
        "ACL_DIR": str(folder),
        "DESCRIPTION_PREFIX": DESCRIPTION_PREFIX,
        "INITIAL_MANAGEMENT": INITIAL_MANAGEMENT,
        "ACCESS_POLICY_PREFIX": ACCESS_POLICY_PREFIX,
        "LOGIN_DESCRIPTION": LOGIN_DESCRIPTION,
        "RESERVED_NAMES": "consul",
        "RESERVATIONS": "{}",
        "TIMEOUT": "0",
    }
    code, said = cluster.run(shell(SCRIPTS / "apply_acls.sh"), **environment | others)
    assert not [secret for secret in (JWT, *(each["SecretID"] for each in tokens)) if secret in said]
    return code, said


def put(cluster: LoopbackCluster, path: str, body: dict) -> None:
    with cluster.api() as api:
        api.put(f"acl/{path}", json=body).raise_for_status()


def secrets(cluster: LoopbackCluster) -> set[str]:
    return {each["SecretID"] for each in cluster.get("acl/tokens")} - {"anonymous"}


def test_policies_and_tokens_follow_the_declaration(cluster):
    vault, rules = f"{ACCESS_POLICY_PREFIX}vault", 'key_prefix "a\\\\b" { policy = "read" }\n'
    kept, gone, by_hand = token("own"), token(vault), token("by-hand")
    put(cluster, "policy", {"Name": "by-hand"})
    of_other_states = (INITIAL_MANAGEMENT, f"{DESCRIPTION_PREFIX}management-2")
    for other in (by_hand, *(token("global-management", description=each) for each in of_other_states)):
        put(cluster, "token", other)
    assert apply(cluster, {vault: ""}, [kept, gone]) == DONE
    assert secrets(cluster) == {TOKEN, *(each["SecretID"] for each in (kept, gone, by_hand))}
    before = cluster.get("acl/policy/name/own")["ID"]

    assert apply(cluster, {"own": rules}, [kept | {"Description": "new"}], [gone, token("never made")]) == DONE
    assert secrets(cluster) == {TOKEN, kept["SecretID"], by_hand["SecretID"]}
    assert cluster.get(f"acl/token/{kept['AccessorID']}")["Description"] == "new"
    assert cluster.get(f"acl/policy/{before}")["Rules"] == rules
    assert {vault, "by-hand"} & {each["Name"] for each in cluster.get("acl/policies")} == {"by-hand"}


def test_only_what_differs_is_written(cluster):
    policies, plain = {"own": 'key "a" { policy = "read" }', "other": ""}, token("own")
    service = token("own") | {"Policies": [], "ServiceIdentities": [{"ServiceName": "web"}]}

    def applied() -> list[dict]:
        assert apply(cluster, policies, [plain, service]) == DONE
        return [*cluster.get("acl/policies"), *cluster.get("acl/tokens")]

    before = applied()
    assert applied() == before
    own = cluster.get("acl/policy/name/own")
    put(cluster, f"policy/{own['ID']}", own | {"Rules": 'acl = "write"'})
    put(cluster, f"token/{plain['AccessorID']}", plain | {"NodeIdentities": [{"NodeName": "a", "Datacenter": "dc1"}]})
    put(cluster, f"token/{service['AccessorID']}", service | {"Policies": [{"Name": "global-management"}]})
    after = applied()
    assert [each["Hash"] for each in after] == [each["Hash"] for each in before]
    assert len([each for each in after if each not in before]) == 3


def test_the_management_token_that_consul_knows_creates_the_other(cluster, tmp_path):
    new = token("global-management")
    (tmp_path / "1").write_text(new["SecretID"])
    code, said = apply(cluster, tokens=[new], MANAGEMENT_DIR=str(tmp_path))
    assert (code, "The ACLs are not in place after 0 s" in said, "ACL not found" in said) == (1, True, True)
    (tmp_path / "2").write_text(TOKEN)
    assert apply(cluster, tokens=[new], MANAGEMENT_DIR=str(tmp_path)) == DONE
    assert new["SecretID"] in secrets(cluster)


def test_the_leaders_management_token_may_have_another_description(cluster):
    own = cluster.get("acl/token/self")
    put(cluster, f"token/{own['AccessorID']}", own | {"Description": "edited by hand"})
    assert apply(cluster) == DONE
    assert cluster.get("acl/token/self")["AccessorID"] == own["AccessorID"]


def test_no_token_is_deleted_while_a_declared_one_is_missing(cluster):
    old = token("own")
    assert apply(cluster, tokens=[old]) == DONE
    code, said = apply(cluster, tokens=[token("unknown")], revoked=[old])
    assert (code, "unknown" in said, old["SecretID"] in secrets(cluster)) == (1, True, True)


def test_pods_may_log_in_by_declared_methods_only(cluster):
    def rules() -> list[tuple[str, ...]]:
        fields = ("AuthMethod", "BindType", "BindName", "Selector")
        return sorted(tuple(each[field] for field in fields) for each in cluster.get("acl/binding-rules"))

    def method(name: str, description: str) -> None:
        config = {"Host": "https://other", "CACert": (cluster.folder / "ca.pem").read_text(), "ServiceAccountJWT": JWT}
        put(cluster, f"auth-method/{name}", {"Type": "kubernetes", "Description": description, "Config": config})

    for name, description in {"by_hand": "", "shop_old": LOGIN_DESCRIPTION, "shop_api": LOGIN_DESCRIPTION}.items():
        method(name, description)
    put(cluster, "binding-rule", {"AuthMethod": "shop_api", "BindType": "service", "BindName": "other"})
    logins = {"LOGINS": "shop_web shop_api", "NAMESPACE_LOGINS": "blog_ blog_ shop_", "ACCESS_LOGINS": "shop_web_vault"}
    logins["RESERVATIONS"] = '{"shop": ["db"]}'
    for reserved in ("consul", "consul|web"):
        # There is no Kubernetes.
        code, said = apply(cluster, RESERVED_NAMES=reserved, **logins)
        assert (code, "No pod can log in" in said) == (1, True), said
    methods = [each["Name"] for each in cluster.get("acl/auth-methods")]
    assert methods == ["blog_", "by_hand", "shop_", "shop_api", "shop_web", "shop_web_vault"]
    assert cluster.get("acl/auth-method/shop_api")["Config"]["Host"] == "https://kubernetes.default.svc"
    web = 'serviceaccount.namespace=="shop" and serviceaccount.name=="web"'
    any_name = 'serviceaccount.name matches "^[a-z0-9-]+$" and serviceaccount.name not matches "^({})$"'.format
    assert rules() == [
        (
            "blog_",
            "service",
            "${serviceaccount.name}",
            f'serviceaccount.namespace=="blog" and {any_name("consul|web|db")}',
        ),
        ("shop_", "service", "${serviceaccount.name}", f'serviceaccount.namespace=="shop" and {any_name("consul")}'),
        ("shop_api", "service", "other", ""),
        ("shop_web", "service", "${serviceaccount.name}", web),
        ("shop_web_vault", "policy", f"{ACCESS_POLICY_PREFIX}vault", web),
    ]
