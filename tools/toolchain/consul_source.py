"""Consul's source without its modules `envoyextensions` and `troubleshoot`, which have no open-source license.

Only the main module is downloaded. docs/toolchain.md says what the resulting Consul lacks.
"""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path

from tools.commands import run
from tools.toolchain import golang
from tools.toolchain.errors import ToolchainError
from tools.toolchain.part_kinds import ConsulPart

MODULE = "github.com/hashicorp/consul"

_DOWNLOAD_SECONDS = 900

_DELETED_FOLDERS = ("command/troubleshoot", "agent/envoyextensions", "agent/xds/extensionruntime")

_DELETED_LINES = (
    ("go.mod", r"^.*hashicorp/consul/(envoyextensions|troubleshoot)\b.*\n"),
    ("command/registry.go", r"^.*troubleshoot.*\n"),
    # The functions that apply extensions, their call, and the imports that only they need.
    ("agent/xds/delta.go", r"^func .*[aA]pplyEnvoyExtensions?\((.*\n)+?}\n"),
    ("agent/xds/delta.go", r"^(\t+)if .*s\.applyEnvoyExtensions\((.*\n)+?\1}\n"),
    ("agent/xds/delta.go", r'^\t(\w+ )?"(.*/)?(strconv|(go-)?version|envoyextensions|extension(runtime|common))"\n'),
)


def write(part: ConsulPart, module: Path) -> None:
    """Write the source to `module`/source, where the go.mod of the part expects it."""
    source = module / "source"
    shutil.rmtree(source, ignore_errors=True)
    # Consul's tests import the two modules too, and `go mod tidy` follows their imports.
    shutil.copytree(_download(part), source, ignore=shutil.ignore_patterns("*_test.go"), copy_function=shutil.copyfile)
    for folder in _DELETED_FOLDERS:
        shutil.rmtree(source / folder)
    for name, pattern in _DELETED_LINES:
        text, count = re.subn(pattern, "", (source / name).read_text(), flags=re.MULTILINE)
        if not count:
            raise ToolchainError(f"{name} of Consul {part.version} has no match for {pattern}. Adapt {__file__}.")
        (source / name).write_text(text)
    shutil.copytree(part.replacements, source, dirs_exist_ok=True)
    old, new = (f"{MODULE}/{parent}/xdscommon".encode() for parent in ("envoyextensions", "agent"))
    for file in source.rglob("*.go"):
        if old in (code := file.read_bytes()):
            file.write_bytes(code.replace(old, new))


def _download(part: ConsulPart) -> Path:
    """Download the main module, verify it, and return its folder."""
    module = f"{MODULE}@v{part.version}"
    # Outside of any module, `go` does not look at the requirements of what it downloads.
    command = ["go", "mod", "download", "-json", module]
    env = golang.environment(part.family)
    done = run(command, error=ToolchainError, check=False, cwd=Path("/"), env=env, limit_seconds=_DOWNLOAD_SECONDS)
    found = json.loads(done.stdout or "{}")
    if done.returncode:
        raise ToolchainError(f"Downloading {module} failed: {found.get('Error', done.stderr)}")
    if found["Sum"] != part.checksum:
        raise ToolchainError(
            f"{module} has the checksum {found['Sum']}; allowed: {part.checksum}. "
            "If you changed the version, also change the checksum in tools/toolchain/parts.py."
        )
    return Path(found["Dir"])
