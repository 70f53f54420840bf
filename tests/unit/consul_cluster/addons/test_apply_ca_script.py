"""The step that changes the mesh's CA, with a fake `curl` whose first change fails."""

import pytest

from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, write_program

CURL = """
cat >/dev/null
case $* in
*PUT*) echo >>"$FOLDER/changes"; [ "$(wc -l <"$FOLDER/changes")" -gt 1 ] || { echo "$ERROR"; exit 22; } ;;
*) echo '{"Provider": "consul", "Config": {}}' ;;
esac
"""
URL = "https://vault.vault.svc:8200/v1/connect-dc1/roles/leaf-cert"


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
    write_program(tmp_path, "curl", CURL)
    fake_clock(tmp_path)
    (tmp_path / "tokens").mkdir()
    (tmp_path / "tokens/1").write_text("token")
    step = {"VAULT": '{"Role": "a"}', "MANAGEMENT_DIR": str(tmp_path / "tokens"), "STEP_TIMEOUT": "30", "REFUSED": "3"}
    fake = {"FOLDER": str(tmp_path), "ERROR": error}
    assert run_in_image(tmp_path, shell(SCRIPTS / "apply_ca.sh"), step | fake)[0] == code
    assert len((tmp_path / "changes").read_text()) == changes
