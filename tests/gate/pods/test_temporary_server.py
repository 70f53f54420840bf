"""A snapshot whose CA is in Vault is refused, and its trial does not use that Vault. Real snapshots, a real Consul."""

import shutil
from types import SimpleNamespace

import pytest

from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.cli.snapshots.temporary_server import _RESTORE, registrations_in
from consul_cluster.cli.terminal import OperationError
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent
from tests.support.image import image_path, run_in_image
from tools import toolchain

VAULT_TOKEN = "token-of-vault"  # noqa: S105
PLACE = {"address": "http://127.0.0.1:1", "root_pki_path": "root", "intermediate_pki_path": "intermediate"}


def save_snapshot(folder, **connect):
    """Return a folder with the snapshot of a new cluster, which stands for /tmp in the temporary server's pod."""
    with dev_agent(folder / "old", data_dir=str(folder / "data"), connect=connect) as agent:
        agent.api.put("kv/kept", content="value").raise_for_status()
        agent.api.put("catalog/register", json={"Node": "db", "Address": "192.0.2.1"}).raise_for_status()
        wait_for("configuration of the CA", lambda: agent.api.get("connect/ca/configuration").is_success)
        (folder / "file.snap").write_bytes(agent.api.get("snapshot").raise_for_status().content)
    return folder


def vault_ca():
    """Return the stanza `connect` for Vault. Consul stores it before it finds that no Vault listens."""
    vault = PLACE | {"token": VAULT_TOKEN}
    return {"ca_provider": "vault", "ca_config": vault}


@pytest.fixture(scope="module")
def with_vault(tmp_path_factory):
    return save_snapshot(tmp_path_factory.mktemp("vault"), **vault_ca())


def run(folder, script, *wrapper):
    image_path(folder / "bin", busybox_shell=True)
    code, said = run_in_image(folder / "bin", [*wrapper, "sh", "-ec", script.replace("/tmp", str(folder))], {})  # noqa: S108
    assert (code, VAULT_TOKEN in said, "PRIVATE KEY" in said) == (0, False, False), said
    return said


def registrations(folder, running=None, **declared):
    return registrations_in(SimpleNamespace(run=lambda script: run(folder, script)), VaultCa(**declared), running)


def test_a_snapshot_with_vault_is_refused(with_vault):
    with pytest.raises(OperationError, match=r"nothing was changed\. Its CA provider is vault.*restore --prefix"):
        registrations(with_vault)


def test_only_a_cluster_that_uses_vault_itself_accepts_it(with_vault, tmp_path):
    def server(agent):
        wait_for("configuration of the CA", lambda: agent.api.get("connect/ca/configuration").is_success)
        return SimpleNamespace(call=lambda path: agent.api.get(path).json())

    with dev_agent(tmp_path / "plain") as plain, pytest.raises(OperationError, match="Its CA provider is vault"):
        registrations(with_vault, server(plain))
    with dev_agent(tmp_path / "vault", connect=vault_ca()) as same:
        assert registrations(with_vault, server(same))


def test_a_stack_accepts_it_if_it_declares_the_same_address_and_paths(with_vault):
    assert registrations(with_vault, role="consul", **PLACE)
    with pytest.raises(OperationError, match=r"is vault http://127\.0\.0\.1:1 root intermediate; allowed"):
        registrations(with_vault, role="consul", **PLACE | {"intermediate_pki_path": "other"})


def test_a_snapshot_with_the_built_in_ca_is_accepted(tmp_path):
    assert "db" in {entry["Node"] for entry in registrations(save_snapshot(tmp_path))}


def test_its_keys_can_be_read_without_a_request_to_vault(with_vault):
    shutil.copy(with_vault / "file.snap", with_vault / "given.snap")
    start = f"token=none; unset CONSUL_CACERT CONSUL_HTTP_ADDR; {toolchain.binary('busybox')} ip link set lo up"
    quick = _RESTORE.replace("-config-dir=config", "-config-dir=config -hcl='performance { raft_multiplier = 1 }'")
    script = f"{start}; exec </tmp/given.snap\n{quick}consul kv get kept; cat agent.log"
    # The temporary server has Consul's usual ports, and ends only with its container.
    said = run(with_vault, script, shutil.which("unshare"), "--net", "--pid", "--fork")
    assert ("\nvalue\n" in said, "lookup-self" in said) == (True, False), said
