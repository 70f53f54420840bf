"""Parts from conda-forge and Maven Central, with scripts in place of micromamba and mvn."""

from __future__ import annotations

import asyncio
import hashlib
import re
import shutil
from pathlib import Path

import pytest

from tools.toolchain import conda_install, maven_install, part_kinds
from tools.toolchain.build_progress import Task
from tools.toolchain.errors import ToolchainError
from tools.toolchain.part_kinds import CondaPart, MavenPart

CONDA, MAVEN = CondaPart("conda-programs"), MavenPart("spring-cloud-consul")

SCRIPTS = {
    "micromamba": '#!/bin/sh\necho "$*"; /bin/mkdir -p downloads root/bin; : >root/bin/vault\n',
    "mvn": "#!/bin/sh\n/bin/mkdir downloads lib; printf content >lib/a.jar\n",
}
PINNED = f"{hashlib.sha256(b'content').hexdigest()}  a.jar\n"


@pytest.fixture
def to(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Copy the recipes, and make the scripts the only programs on the PATH; return an empty folder for a result."""
    for name in ("conda", "java", "conda_install.py", "maven_install.py"):
        source = part_kinds.HERE / name
        (shutil.copytree if source.is_dir() else shutil.copy)(source, tmp_path / name)
    monkeypatch.setattr(part_kinds, "HERE", tmp_path)
    for name, text in SCRIPTS.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "result").mkdir()
    return tmp_path / "result"


def make(part: CondaPart | MavenPart, to: Path) -> str:
    """Make a part, and return its log."""
    with (to.parent / "log").open("w") as log:
        if isinstance(part, CondaPart):
            asyncio.run(conda_install.make(part, to, Task("part"), log))
        else:
            asyncio.run(maven_install.make(part, to, Task("part"), log))
    return (to.parent / "log").read_text()


def test_conda_installs_only_the_pinned_packages_for_the_final_folder(to: Path) -> None:
    log = make(CONDA, to)
    assert f"--override-channels --channel conda-forge --no-deps --file {CONDA.packages}" in log
    assert f"--relocate-prefix {CONDA.folder / 'root'}" in log
    moved = to.rename(to.with_name("final"))
    assert (moved / "bin" / "vault").exists()
    assert not (moved / "downloads").exists()


def test_every_conda_package_is_pinned_by_its_hash() -> None:
    lines = CONDA.packages.read_text().splitlines()
    assert lines
    assert [line for line in lines if not re.fullmatch(r"[\w.-]+=[\w.]+=\w+\[sha256=[0-9a-f]{64}\]", line)] == []


def test_maven_keeps_the_pinned_libraries(to: Path) -> None:
    MAVEN.checksums.write_text(PINNED)
    make(MAVEN, to)
    assert (to / "lib" / "a.jar").exists()
    assert not (to / "downloads").exists()


@pytest.mark.parametrize(
    ("pinned", "shown"),
    [("", f"+ {PINNED}"), ("0  a.jar\n", "- 0  a.jar"), (f"{PINNED}1  b.jar\n", "- 1  b.jar")],
    ids=["additional", "changed", "missing"],
)
def test_maven_refuses_other_libraries(to: Path, pinned: str, shown: str) -> None:
    MAVEN.checksums.write_text(pinned)
    with pytest.raises(ToolchainError, match=re.escape(shown)):
        make(MAVEN, to)


@pytest.mark.parametrize(("part", "program"), [(CONDA, "micromamba"), (MAVEN, "mvn")], ids=["conda", "maven"])
def test_a_missing_program_is_an_error_with_what_to_install(
    to: Path, part: CondaPart | MavenPart, program: str
) -> None:
    (to.parent / program).unlink()
    with pytest.raises(ToolchainError, match=f"`{program}` was not found.*Install"):
        make(part, to)


@pytest.mark.parametrize(
    ("part", "file"),
    [
        (CONDA, "conda_install.py"),
        (CONDA, "conda/conda-programs.txt"),
        (MAVEN, "maven_install.py"),
        (MAVEN, "java/spring-cloud-consul/pom.xml"),
        (MAVEN, "java/spring-cloud-consul/libraries.sha256"),
    ],
)
def test_the_key_changes_with_a_pin_and_with_the_recipe(to: Path, part: CondaPart | MavenPart, file: str) -> None:
    before = part.key
    with (to.parent / file).open("a") as source:
        source.write("\n")
    assert part.key != before
