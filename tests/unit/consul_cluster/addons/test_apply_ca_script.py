"""The step that changes the mesh's CA, with a fake `curl` whose first change fails."""

import json

import pytest

from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, write_program

CURL = """
cat >/dev/null
case $* in
*/Sign*) printf '%s\\r\\n' "$SIGNED" ;;
*/roots) echo '{"Roots": [{"Active": true, "ID": "a", "NotAfter": "'"$ROOT_END"'"}]}' ;;
*PUT*) { cat <&3; echo; } >>"$FOLDER/changes"; [ "$(wc -l <"$FOLDER/changes")" -gt 1 ] || { echo "$ERROR"; exit 22; } ;;
*) echo '{"Provider": "consul", "Config": {}}' ;;
esac
"""
URL = "https://vault.vault.svc:8200/v1/connect-dc1/roles/leaf-cert"


def apply(tmp_path, **fake):
    """Return the exit code, the output, and the configurations that the step has sent."""
    write_program(tmp_path, "curl", CURL)
    fake_clock(tmp_path)
    (tmp_path / "tokens").mkdir()
    (tmp_path / "tokens/1").write_text("token")
    step = {"VAULT": '{"Role": "a"}', "MANAGEMENT_DIR": str(tmp_path / "tokens"), "STEP_TIMEOUT": "30", "REFUSED": "3"}
    usual = {"FOLDER": str(tmp_path), "ERROR": "", "SIGNED": "grpc-status: 0", "ROOT_END": "2099-01-01T00:00:00Z"}
    code, printed = run_in_image(tmp_path, shell(SCRIPTS / "apply_ca.sh"), step | {"GRPC_URL": "grpc"} | usual | fake)
    return code, printed, [*map(json.loads, (tmp_path / "changes").read_text().splitlines())]


@pytest.mark.parametrize(
    ("error", "code", "changes"),
    [
        ("rpc error making call: EOF", 3, 1),
        (f"error configuring provider: URL: PUT {URL}\n* Failed request: rpc error making call: EOF", 0, 2),
        (f'error configuring provider: Put "{URL}": EOF', 0, 2),
    ],
    ids=["the leader crashes", "Vault loses its Consul client", "Vault closes the connection"],
)
def test_a_change_is_repeated_unless_it_has_crashed_the_leader(tmp_path, error, code, changes):
    ended, _, sent = apply(tmp_path, ERROR=error)
    assert (ended, [each["Provider"] for each in sent]) == (code, ["vault"] * changes)


def test_a_ca_that_cannot_sign_is_replaced_by_the_old_one(tmp_path):
    code, printed, sent = apply(tmp_path, SIGNED="grpc-message: Code: 403.%0A%09* denied")
    assert (code, sent[-1]) == (3, {"Provider": "consul", "Config": {}, "ForceWithoutCrossSigning": True})
    assert "Code: 403. * denied\nThe mesh has its old CA again." in printed


def test_an_expired_root_is_not_asked_for_a_signature(tmp_path):
    code, _, sent = apply(tmp_path, ROOT_END="1970-01-01T00:00:00Z")
    assert (code, sent[-1]["ForceWithoutCrossSigning"]) == (0, True)
