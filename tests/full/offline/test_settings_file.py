"""`make preview` judges the settings that `pulumi preview` reads, whether or not the backend has the stack."""

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest

from tests.support.policies import PREVIEW_TIMEOUT_SECONDS
from tests.support.stack import PROJECT_DIR, Stack
from tools.commands import run

PROJECT = f"""\
name: consul-cluster
runtime: {{name: python, options: {{virtualenv: {PROJECT_DIR / ".venv"}}}}}
"""
PROGRAM = """\
import json
import pulumi
from pulumi.runtime.config import CONFIG, get_config_env
settings = {**get_config_env(), **CONFIG.get()}
pulumi.warn(json.dumps({key.removeprefix("consul-cluster:"): value for key, value in settings.items()}))
"""

# What people write, and the text that the program gets.
VALUES = {
    'datacenter: "1e3"': "1e3",
    'nodeSelector: {commit: "12345e7"}': '{"commit":"12345e7"}',
    "createNamespace: no": "no",
    "clientNamespaces: [on, web]": '["on","web"]',
    "serverReplicas: 3.0": "3",
    "logLevel: 12:30:45": "12:30:45",
    "ingressEnabled: yes": "yes",
}


@pytest.fixture(scope="module")
def stack(tmp_path_factory: pytest.TempPathFactory) -> Stack:
    """Return a stack whose program prints its settings."""
    folder = tmp_path_factory.mktemp("project")
    (folder / "Pulumi.yaml").write_text(PROJECT)
    (folder / "__main__.py").write_text(PROGRAM)
    stack = Stack(folder / "stack", project=folder)
    shutil.copy(stack.settings_file, folder / "salt")
    (folder / "Pulumi.test.yaml").symlink_to(stack.settings_file)
    return stack


@pytest.fixture
def new(tmp_path: Path) -> dict[str, str]:
    """Return variables with which the backend has no stack. A new stack needs no passphrase."""
    return {"PULUMI_BACKEND_URL": f"file://{tmp_path}", "PULUMI_CONFIG_PASSPHRASE": "another"}


def make_preview(
    stack: Stack, shell: Mapping[str, str], *arguments: str, name: str = "test"
) -> subprocess.CompletedProcess[str]:
    """Run the command behind `make preview`."""
    return run(
        [
            sys.executable,
            "-m",
            "consul_cluster.cli",
            "preview",
            name,
            "--project",
            str(stack.project),
            *arguments,
        ],
        check=False,
        cwd=PROJECT_DIR,
        env={**stack.environment, **shell},
        limit_seconds=PREVIEW_TIMEOUT_SECONDS,
    )


def write(stack: Stack, settings: str, encoding: str = "utf-8") -> bytes:
    """Write a settings file with the salt of the stack, and return its content."""
    content = ((stack.project / "salt").read_text() + settings).encode(encoding)
    stack.settings_file.write_bytes(content)
    return content


def settings_in(printed: str) -> dict[str, str]:
    """Return the settings that the program has printed."""
    found = re.search(r"warning: (\{.*\})", printed)
    assert found, printed
    return json.loads(found[1])


def test_the_program_gets_the_same_settings(stack: Stack, new: dict[str, str]) -> None:
    content = write(stack, "\n  ".join(["config:", *VALUES]))
    expected = {line.partition(":")[0]: value for line, value in VALUES.items()}
    assert settings_in(stack.preview()) == expected
    for shell in ({}, new):
        assert settings_in(make_preview(stack, shell).stdout) == expected
    assert stack.settings_file.read_bytes() == content


def test_pulumi_reads_what_editors_write(stack: Stack, new: dict[str, str]) -> None:
    """They write byte order marks, CRLF, and tabs before comments."""
    write(stack, "config:\r\n  domain: zürich\t# a comment\r\n", "utf-16")
    assert settings_in(make_preview(stack, new).stdout) == {"domain": "zürich"}


@pytest.mark.parametrize(
    ("settings", "is_new"),
    [
        ("config:\n  consul-cluster:serverReplicas: 3\n  serverReplicas: 5\n", False),
        ("config:\n\t# a tab\n  domain: consul\n", True),
    ],
    ids=["a mistake that Pulumi accepts", "a mistake that Pulumi finds"],
)
def test_a_mistake_in_the_file_is_located(stack: Stack, new, tmp_path: Path, settings: str, is_new: bool) -> None:
    write(stack, settings)
    comment = tmp_path / "comment.md"
    result = make_preview(stack, new if is_new else {}, "--comment", str(comment))
    assert result.returncode == 1
    assert re.fullmatch(r"error: Pulumi\.test\.yaml.* line \d: .*\n", result.stderr)
    assert result.stderr.removeprefix("error: ").strip() in comment.read_text()


def test_a_preview_never_writes_the_settings(stack: Stack) -> None:
    """Without an encryption salt, `pulumi preview` writes one, and rewrites the other settings."""
    stack.settings_file.write_text("config:\n  serverReplicas: 3.0\n")
    assert settings_in(make_preview(stack, {}).stdout) == {"serverReplicas": "3"}
    assert stack.settings_file.read_text() == "config:\n  serverReplicas: 3.0\n"


def test_a_new_stack_has_the_encrypted_settings(stack: Stack, tmp_path: Path) -> None:
    write(stack, "config:\n")
    stack.pulumi("config", "set", "--secret", "domain", "hidden")
    new = {"PULUMI_BACKEND_URL": f"file://{tmp_path}"}
    assert settings_in(make_preview(stack, new).stdout) == {"domain": "[secret]"}
    refused = make_preview(stack, new | {"PULUMI_CONFIG_PASSPHRASE": "another"})
    assert refused.stderr == "error: Pulumi.test.yaml: get stack secrets manager: incorrect passphrase\n"


def test_a_stack_without_settings_is_an_error(stack: Stack) -> None:
    file = stack.project / "Pulumi.test.yaml"
    misnamed = file.rename(file.with_suffix(".yml"))
    try:
        refused = make_preview(stack, {})
        misnamed.unlink()
        missing = make_preview(stack, {})
    finally:
        file.symlink_to(stack.settings_file)
    assert refused.stderr == "error: Pulumi does not read Pulumi.test.yml: rename it to Pulumi.test.yaml\n"
    assert missing.stderr.startswith("error: The stack test has no settings: there is no Pulumi.test.yaml")


def test_the_name_may_include_the_organization(stack: Stack, new: dict[str, str]) -> None:
    """Outside Pulumi Cloud, the only organization is `organization`."""
    write(stack, "config:\n  domain: consul\n")
    assert settings_in(make_preview(stack, new, name="organization/test").stdout) == {"domain": "consul"}
    refused = make_preview(stack, {}, name="another/test")
    assert refused.stderr == (
        "error: pulumi stack export --stack another/test --non-interactive failed: "
        "error: organization name must be 'organization'\n"
    )
