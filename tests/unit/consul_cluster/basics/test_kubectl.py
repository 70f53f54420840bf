"""kubectl gets the provider's cluster, or does not run. tests/gate/contracts/test_engine.py has real providers."""

import asyncio
import time
from pathlib import Path
from unittest.mock import AsyncMock

import pulumi
import pytest

from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.engine import provider_config
from consul_cluster.engine.provider_config import kubectl_of
from tests.support.scripts import write_program


@pytest.fixture(autouse=True)
def _shell(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("KUBECONFIG", "/of/the/shell")
    monkeypatch.setenv("HOME", "/home/own")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({}, "/of/the/shell get"),
        ({"context": "east", "cluster": "blue"}, "/of/the/shell --context=east --cluster=blue get"),
        ({"kubeconfig": "~/east"}, "/home/own/east get"),
    ],
)
def test_kubectl_gets_the_providers_configuration(tmp_path, config, expected):
    write_program(tmp_path, "kubectl", 'echo "$KUBECONFIG $*"')
    assert Kubectl(config).run("get").strip() == expected


@pytest.mark.parametrize("contents", ["kind: Config\ntoken: s3cr3t", '{"token": "s3cr3t"}'], ids=["YAML", "JSON"])
def test_credentials_are_only_in_a_private_file_during_the_call(tmp_path, contents):
    write_program(tmp_path, "kubectl", f'{{ env; echo "$*"; }} >{tmp_path}/seen; ls -l $KUBECONFIG; cat $KUBECONFIG')
    kubectl = Kubectl({"kubeconfig": contents})
    listed, _, read = kubectl.run("get").partition("\n")
    assert (listed[:10], read) == ("-rw-------", contents)
    assert not Path(listed.split()[-1]).exists()
    assert "s3cr3t" not in (tmp_path / "seen").read_text() + repr(kubectl)


@pytest.mark.parametrize(
    ("config", "reason"),
    [(None, "does not know"), ({}, "no context")],
)
def test_without_a_known_cluster_nobody_is_asked(tmp_path, monkeypatch, config, reason):
    write_program(tmp_path, "kubectl", '[ "$1" != config ] || { echo no context >&2; exit 1; }')
    monkeypatch.setattr(provider_config, "provider_config", AsyncMock(return_value=config))
    with pytest.raises(KubectlError, match=reason):
        asyncio.run(kubectl_of(pulumi.ResourceOptions()))


def test_calls_share_a_limit(tmp_path):
    write_program(tmp_path, "kubectl", f"touch {tmp_path}/called")
    with pytest.raises(KubectlError, match="did not answer within 5 s"):
        Kubectl({}, time.monotonic() - 6, 5).run("get")
    assert not (tmp_path / "called").exists()


def test_a_call_that_hangs_is_ended(tmp_path):
    write_program(tmp_path, "kubectl", "exec sleep 30")
    with pytest.raises(KubectlError, match="did not answer"):
        Kubectl(seconds=0.2).run("get")


def test_errors_in_another_encoding_are_a_message(tmp_path):
    write_program(tmp_path, "kubectl", r"printf 'Anmeldung ung\374ltig\n' >&2; exit 1")
    with pytest.raises(KubectlError, match=r"kubectl failed: Anmeldung ung.ltig"):
        Kubectl().run("get")


def test_a_plug_in_that_keeps_the_errors_open_does_not_delay_the_answer(tmp_path):
    write_program(tmp_path, "kubectl", "sleep 8 >/dev/null & echo answer")
    assert Kubectl(seconds=5).run("get") == "answer\n"


@pytest.mark.parametrize(
    ("arguments", "read"), [(("-n", "a", "delete", "pod"), "y\n"), (("exec", "--", "delete"), ""), (("get",), "")]
)
def test_only_a_deletion_is_confirmed(tmp_path, arguments, read):
    write_program(tmp_path, "kubectl", "cat")
    assert Kubectl().run(*arguments) == read
