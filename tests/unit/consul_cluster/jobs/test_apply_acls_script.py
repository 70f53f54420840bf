"""The ACL Job's script, with a fake `consul` and `curl` that log their arguments."""

import json
import subprocess
from pathlib import Path

import pytest

from consul_cluster.consul.acl_tokens import ACCESS_POLICY_PREFIX, INITIAL_MANAGEMENT, LOGIN_DESCRIPTION
from consul_cluster.jobs import SCRIPTS
from consul_cluster.kubernetes.scripts import read_script
from tests.support.scripts import fake_clock, write_program

SCRIPT = read_script(*(SCRIPTS / name for name in ("management_token.sh", "apply_logins.sh", "apply_acls.sh")))
SECRET = "5ec4e700-0000-4000-8000-000000000000"  # noqa: S105 - a made-up token
LIST = f"""\
Name:
AccessorID:       gone
SecretID:         x
Description:      consul-cluster service-gone

Name:
AccessorID:       web
SecretID:         y
Description:      consul-cluster service-web

Name:
AccessorID:       own
SecretID:         v
Description:      {INITIAL_MANAGEMENT}

Name:
AccessorID:       foreign
SecretID:         w
Description:      {INITIAL_MANAGEMENT}

Name:
AccessorID:       alice
SecretID:         z
Description:      consul-cluster made by hand
"""


METHODS = """\
by_hand:
   Type:         kubernetes
   Description:  of another program
shop_old:
   Type:         kubernetes
   Description:  consul-cluster login
"""

POLICIES = """\
consul-cluster-access-gone:
   Description:
consul-cluster-access-vault:
   Description:
by-hand:
   Description:  like consul-cluster-access-gone:
"""

RULES = """\
by-hand:
   AuthMethod:   blog_
   Description:
own:
   AuthMethod:   blog_
   Description:  consul-cluster login
"""


def run(
    folder: Path, failing: str = "none", logins: str = "", namespaces: str = "", access: str = ""
) -> tuple[int, str, list[str]]:
    """Return exit code, output and calls of the script. Calls that match the shell pattern `failing` fail."""
    calls = folder / "calls"
    (folder / "list").write_text(LIST)
    (folder / "methods").write_text(METHODS)
    (folder / "policy-list").write_text(POLICIES)
    (folder / "rules").write_text(RULES)
    for name in ("consul", "curl"):
        write_program(
            folder,
            name,
            f'echo "{name} $* ${{CONSUL_HTTP_TOKEN_FILE##*-}}" >> {calls}\n'
            f'case "$* ${{CONSUL_HTTP_TOKEN_FILE##*-}}" in {failing}) echo "no such call" >&2; exit 22;; esac\n'
            f'case "$*" in "acl token list") cat {folder}/list;; *"policy read"*) echo "ID:   the-id";;'
            f' "acl auth-method list") cat {folder}/methods;; *"--data @/dev/fd/3"*) cat /dev/fd/3 > {folder}/method;;'
            ' *"binding-rule list -method=shop_api") echo rule;; login*) echo "annotation lookup failed"; exit 1;;'
            f' *"binding-rule list -method=blog_") cat {folder}/rules;; "acl policy list") cat {folder}/policy-list;;'
            ' *-self*) echo "AccessorID:   own"; echo "SecretID:   secret";; esac',
        )
    fake_clock(folder)
    for name, text in {
        "management/000002-new": SECRET,
        "management/000001-old": SECRET,
        "tokens/new.json": "{}",
        "tokens/old.json": "{}",
        "tokens/web.json": "{}",
        "policies/consul-cluster-access-vault.json": "{}",
        "policies/revoked": "gone\nnever-made\n",
        "reviewer/ca.crt": "BEGIN\nabc\nEND\n",
        "reviewer/token": SECRET,
    }.items():
        file = folder / name
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
    environment = {
        "PATH": f"{folder}:/usr/bin:/bin",
        "ACL_DIR": str(folder),
        "MANAGEMENT_DIR": str(folder / "management"),
        "CONSUL_HTTP_ADDR": "https://consul",
        "CONSUL_CACERT": "ca.pem",
        "INITIAL_MANAGEMENT": INITIAL_MANAGEMENT,
        "TIMEOUT": "3",
        "LOGINS": logins,
        "NAMESPACE_LOGINS": namespaces,
        "ACCESS_LOGINS": access,
        "ACCESS_POLICY_PREFIX": ACCESS_POLICY_PREFIX,
        "RESERVED_NAMES": "consul",
        "LOGIN_DESCRIPTION": LOGIN_DESCRIPTION,
    }
    result = subprocess.run(["sh", "-c", SCRIPT], env=environment, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return result.returncode, result.stdout, calls.read_text().splitlines()


def paths(calls: list[str]) -> list[str]:
    """Return what `curl` was asked to change: the last part of the path."""
    return [call.split()[-2].rpartition("/v1/acl/")[2] for call in calls if "--request PUT" in call]


def test_declared_tokens_are_created_and_others_of_this_stack_deleted(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path)
    assert (code, said) == (0, "The ACLs are in place\n")
    assert paths(calls) == ["policy", "token", "token", "token"]
    # A token that was made by hand stays.
    assert [call.split()[-2] for call in calls if "token delete" in call] == ["gone", "foreign"]


def test_the_management_token_that_consul_knows_creates_the_other(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path, failing="*-self*?new")
    assert code == 1
    assert "The ACLs are not in place" in said
    assert paths(calls)[:4] == ["policy", "token", "token", "token"]
    assert all(call.endswith(" old") for call in calls if "--request PUT" in call)
    # The script deletes no token before all management tokens exist.
    assert not [call for call in calls if "delete" in call]


def test_without_a_known_management_token_nothing_changes(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path, failing="*-self*")
    assert code == 1
    assert said == "The ACLs are not in place after 3 s:\nno such call\n"
    assert paths(calls) == []


@pytest.mark.parametrize(("create", "update"), [("policy", "policy/the-id"), ("token", "token/web")])
def test_existing_objects_are_updated(tmp_path: Path, create: str, update: str) -> None:
    code, _, calls = run(tmp_path, failing=f"*/acl/{create}[!/]*")
    assert code == 0
    # A leader has created the management tokens, with other accessor IDs.
    assert [path for path in paths(calls) if "/" in path] == [update]


def test_a_failure_is_reported_without_a_secret(tmp_path: Path) -> None:
    code, said, calls = run(tmp_path, failing="*/v1/acl/*")
    assert code == 1
    assert "The ACLs are not in place after 3 s" in said
    assert "no such call" in said
    assert SECRET not in said
    assert not [call for call in calls if SECRET in call]


def test_pods_may_log_in_by_declared_methods_only(tmp_path: Path) -> None:
    code, _, calls = run(tmp_path, logins="shop_web shop_api")
    assert code == 0
    assert paths(calls)[-2:] == ["auth-method/shop_web", "auth-method/shop_api"]
    assert json.loads((tmp_path / "method").read_text()) == {
        "Type": "kubernetes",
        "Description": LOGIN_DESCRIPTION,
        "Config": {
            "Host": "https://kubernetes.default.svc",
            "CACert": "BEGIN\nabc\nEND\n",
            "ServiceAccountJWT": SECRET,
        },
    }
    assert not [call for call in calls if SECRET in call]
    # A method that was made by hand stays, and one with a binding rule gets no second one.
    assert [call.split()[-2] for call in calls if "auth-method delete" in call] == ["-name=shop_old"]
    (rule,) = [call for call in calls if "-selector" in call]
    selector = 'serviceaccount.namespace=="shop" and serviceaccount.name=="web"'
    assert "create -method=shop_web " in rule
    assert f"-bind-type=service -bind-name=${{serviceaccount.name}} -selector={selector}" in rule


def test_a_login_for_an_access_token_gets_its_policy(tmp_path: Path) -> None:
    code, _, calls = run(tmp_path, access="shop_web_vault")
    assert code == 0
    (rule,) = [call for call in calls if "-selector" in call]
    selector = 'serviceaccount.namespace=="shop" and serviceaccount.name=="web"'
    assert f"-bind-type=policy -bind-name=consul-cluster-access-vault -selector={selector}" in rule


def test_only_the_policy_of_a_removed_access_token_is_deleted(tmp_path: Path) -> None:
    _, _, calls = run(tmp_path)
    assert [call.split()[-2] for call in calls if "policy delete" in call] == ["consul-cluster-access-gone"]


def test_only_the_own_rule_of_a_namespace_gets_the_reserved_names(tmp_path: Path) -> None:
    code, _, calls = run(tmp_path, namespaces="blog_")
    assert code == 0
    (rule,) = [call for call in calls if "-selector" in call]
    assert "update -id=own " in rule
    assert '-selector=serviceaccount.namespace=="blog" and ' in rule
    assert 'serviceaccount.name not matches "^(consul)$"' in rule


@pytest.mark.parametrize("failing", ["*auth-method*", "*binding-rule*", "login*"])
def test_without_logins_the_job_fails(tmp_path: Path, failing: str) -> None:
    code, said, _ = run(tmp_path, failing, "shop_web")
    assert code == 1
    assert "The ACLs are not in place after 3 s" in said
    assert "no such call" in said
