"""A preview checks the user's own CA, and its private key is nowhere in plain text."""

import re
import subprocess
from pathlib import Path

from tests.support.own_ca import DAY, NOW, ca, chained, own_ca
from tests.support.policies import alarm
from tests.support.secrets import shows
from tests.support.stack import PROJECT_DIR, WITHOUT_CLUSTER, Stack


def test_the_private_key_is_a_secret_everywhere_and_a_preview_warns_before_the_ca_expires(stack: Stack) -> None:
    own = chained(ca("Example CA", end=NOW + 29 * DAY))
    stack.set_own_ca(1, own.chain, own.key)
    stack.up(*WITHOUT_CLUSTER)
    assert stack.outputs()["caCertificate"] == own.chain
    places = {
        "preview --diff": stack.preview("--diff"),
        "preview --json": stack.preview("--json"),
        "state": stack.state.read_text(),
        "outputs": stack.pulumi("stack", "output", "--json").stdout,
        "settings": stack.settings_file.read_text(),
    }
    line = own.key.splitlines()[1]
    assert [place for place, text in places.items() if shows(text, own.key) or line in text] == []
    assert 'caCertificates["1"] expires at' in places["preview --diff"]
    assert "A CA certificate expires at" in alarm(stack)


def test_the_page_shows_how_to_make_a_ca(stack: Stack, tmp_path: Path) -> None:
    root = ca("Example Root")
    (tmp_path / "root.pem").write_text(root.pem)
    (tmp_path / "root-key.pem").write_text(root.key)
    (command,) = re.findall("```sh\n(openssl .*?)```", (PROJECT_DIR / "docs/how-to/own-ca.md").read_text(), re.DOTALL)
    subprocess.run(["bash", "-e", "-c", command], cwd=tmp_path, capture_output=True, check=True)
    stack.set_own_ca(1, (tmp_path / "chain.pem").read_text(), (tmp_path / "ca-key.pem").read_text())
    assert "expires at" not in stack.preview()


def test_a_preview_with_an_issuer_needs_no_cluster(stack: Stack) -> None:
    own = {"caCertificates": {"1": own_ca().chain}, "caIssuers": {"1": "consul-ca"}, "ingressEnabled": False}
    stack.configure(stack.settings | own)
    assert "kubernetes:cert-manager.io/v1:Certificate consul" in stack.preview()
