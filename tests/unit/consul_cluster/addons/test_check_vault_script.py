"""The check of Vault, with a fake `curl` that refuses each login."""

import pytest

from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import fake_clock, write_program

CURL = """
cat >/dev/null
case $* in
*seal-status*) echo '{"sealed": false}' ;;
*) echo >>"$ACCOUNT_DIR/logins"; echo "curl: (22) The requested URL returned error: $STATUS"; exit 22 ;;
esac
"""
VAULT = '{"Address": "https://vault", "AuthMethod": {"MountPath": "kubernetes", "Params": {"role": "consul"}}}'


@pytest.mark.parametrize(("status", "final"), [("403", True), ("412", False), ("429", False)])
def test_only_a_final_refusal_ends_the_check_with_advice(tmp_path, status, final):
    write_program(tmp_path, "curl", CURL)
    fake_clock(tmp_path)
    (tmp_path / "token").write_text("token")
    account = {"ACCOUNT": "consul/consul", "ACCOUNT_DIR": str(tmp_path)}
    variables = account | {"VAULT": VAULT, "POLICY": "", "TIMEOUT": "5", "STATUS": status, "TMPDIR": str(tmp_path)}
    code, printed = run_in_image(tmp_path, shell(SCRIPTS / "check_vault.sh"), variables)
    assert code == (3 if final else 1)
    assert ("Check vaultCa.role" in printed) is final
    assert (len((tmp_path / "logins").read_text()) == 1) is final
