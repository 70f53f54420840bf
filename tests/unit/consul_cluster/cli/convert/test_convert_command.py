"""The command as people call it, and the secrets that it must not print."""

import re
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from consul_cluster.all_settings import Settings
from consul_cluster.cli.commands import app
from tests.support.conversions import Converted, pod, resource
from tests.support.stack import PROJECT_DIR

EXAMPLE = sorted((PROJECT_DIR / "examples" / "convert").glob("*.yaml"))
HIDDEN = "hunter2"


def convert(*arguments: object, text: str | bytes = "") -> Any:
    return CliRunner().invoke(app, ["convert", "-n", "shop", *map(str, arguments)], input=text, catch_exceptions=False)


def test_the_example_needs_no_edit() -> None:
    settings, manifests = convert("--settings", *EXAMPLE), convert("--manifests", *EXAMPLE).stdout
    assert settings.exit_code == 0
    assert convert(*EXAMPLE).stdout == f"{settings.stdout}---\n{manifests}"
    config = yaml.safe_load(settings.stdout)["config"]
    assert Settings(**{key.partition(":")[2]: value for key, value in config.items()}).team_rules
    assert "# one may fail\n  consul-cluster:serverReplicas: 3" in settings.stdout
    assert "consul.hashicorp.com" not in manifests
    assert re.findall("# .*", manifests) == re.findall("# .*", EXAMPLE[0].read_text())
    assert convert("--manifests", "-", text=manifests.encode("utf-16")).stdout == manifests


def test_a_to_do_has_its_exit_code() -> None:
    result = convert("--storage-class", "fast", "-", text="server: {replicas: 2}")
    assert result.exit_code == 3
    assert "storageClass: fast" in result.stdout
    assert "server.replicas" in result.stderr
    assert "To clear a to do" in result.stderr


@pytest.mark.parametrize(
    ("name", "text", "exit_code"),
    [
        ("a.hcl", 'Kind = "service-defaults"\nName = "a"', 3),
        ("a.json", '{"Kind": "service-defaults", "Name": "a"}', 3),
        ("a.hcl", 'path "a" {\n  kind = "b"\n}', 0),
    ],
)
def test_a_config_entry_in_consuls_format_is_a_to_do(name: str, text: str, exit_code: int, tmp_path: Path) -> None:
    (tmp_path / name).write_text(text)
    result = convert(tmp_path)
    assert (result.exit_code, name in result.stderr) == (exit_code, True)
    assert ("configEntries" in result.stderr, "To clear" in result.stderr) == (bool(exit_code), bool(exit_code))


@pytest.mark.parametrize(
    "text",
    [
        "",
        "words",
        "a: &a [*a]",
        b"a: \xe9",
        "a: {{ .Values.a }}",
        f"a: '{HIDDEN}",
        f"a: *{HIDDEN}",
        f"a: !!int {HIDDEN}",
    ],
)
def test_an_unreadable_file_is_one_error(text: str | bytes) -> None:
    result = convert("-", text=text)
    assert (result.exit_code, result.stdout, result.stderr.count("\n")) == (1, "", 1)
    assert HIDDEN not in result.stderr


@pytest.mark.parametrize(
    "file",
    [
        f"gossipKey: {HIDDEN}\ndomain: consul # {HIDDEN}",
        f"# gossipKey: {HIDDEN}\ndomain: consul",
        f"server:\n  extraEnvironmentVars:\n    TZ: UTC\n    # was {HIDDEN}\n    VAULT_TOKEN: new # or {HIDDEN}",
        {"server": {"extraConfig": f'{{"acl": {{"tokens": {{"agent": "{HIDDEN}"}}}}, "encrypt": "{HIDDEN}"}}'}},
        {"server": {"extraConfig": f'{{"watches": [{{"token": "{HIDDEN}"}}]}}'}},
        {"server": {"extraConfig": f'{{"encrypt" "{HIDDEN}"'}},
        {"server": {"extraConfig": f'{{encrypt:"{HIDDEN}"}}'}},
        {"extraEnvVars": [{"name": "CONSUL_LICENSE", "value": HIDDEN}]},
        {"sidecars": [{"name": "a", "image": "a:1.0", "args": ["-token", HIDDEN]}]},
        {"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "v1", "kind": "Secret", "data": {"a": HIDDEN}}]},
        {"apiVersion": "v1", "kind": "ConfigMap", "data": {"agent.hcl": f'encrypt = "{HIDDEN}"'}},
        {"apiVersion": "v1", "kind": "ConfigMap", "data": {"agent.hcl": f'tokens {{\n agent = "{HIDDEN}" }}'}},
        pod(container={"env": [{"name": "DB", "value": f"postgres://a:{HIDDEN}@db"}]}),
        pod(container={"env": [{"name": "DB_PASSWORD", "value": f"no-{HIDDEN}"}]}),
        pod(container={"args": [f"--token={HIDDEN}"]}),
        pod(container={"args": [f"consul members -token {HIDDEN}"]}),
        pod(service_meta_token=HIDDEN),
        resource(
            "ServiceRouter", "a", routes=[{"destination": {"requestHeaders": {"set": {"Authorization": HIDDEN}}}}]
        ),
        resource(
            "ServiceRouter", "a", routes=[{"match": {"http": {"header": [{"name": "x-api-key", "exact": HIDDEN}]}}}]
        ),
    ],
)
def test_no_secret_is_printed(file: Any) -> None:
    result = Converted(file)
    assert HIDDEN not in result.printed
    assert any(note.source for note in result.notes)
    assert "kind" not in file or "secret" in result.to_do.lower()


def test_only_secrets_leave_the_environment() -> None:
    kept = [{"name": "TOKEN_FILE", "value": "/run/token"}, {"name": "DB", "value": "pg://a:$(DB_PASSWORD)@db"}]
    result = Converted(pod(container={"env": [{"name": "DB_PASSWORD", "value": HIDDEN}, *kept]}))
    moved = {"name": "DB_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "web-app-env", "key": "DB_PASSWORD"}}}
    assert result.named("Pod")["web"]["spec"]["containers"][0]["env"] == [moved, *kept]
    assert "create the Secret web-app-env" in result.to_do
