"""Copies of this program: the working tree, and earlier versions from the repository's history."""

import re
import shutil
import subprocess
from pathlib import Path

from tests.support.stack import PROJECT_DIR
from tools.commands import run

# A commit of main for each format of the state.
FORMATS = {
    1: "3cf81a1a874c7aefca692bb6f727febc2a460d76",
    2: "5e120b35cac1b7c69c135b68430a2409e4bf716f",
    3: "6bfc35700f43c4748b9342cebd04e3a1e86839e1",
    4: "f0fc94dd28b11271fa90601e0314a27da28ee535",
    5: "48fe36ba758dc0c34889cdd51ed8f8faa7db4503",
    6: "ed505914d0452bc9b8022423ff402a72cf663783",
    7: "efb02e046485c5d323ca08dcea226d5315d9b1b4",
    8: "252b55a7a633a3776e773b29c350e0a6a2adfb5d",
}

_GIT_SECONDS = 120


def working_tree(pattern: str = ".", folder: Path = PROJECT_DIR) -> list[str]:
    """Return the files that match a Git pathspec and are neither ignored nor deleted, relative to `folder`."""
    listed = run(["git", "ls-files", "--cached", "--others", "--exclude-standard", pattern], cwd=folder).stdout
    return [file for file in listed.splitlines() if (folder / file).is_file()]


def copy_working_tree(folder: Path) -> None:
    """Copy the files that Git does not ignore, without the salt of the user's own stack dev."""
    for file in working_tree():
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(PROJECT_DIR / file, folder / file)
    settings = folder / "Pulumi.dev.yaml"
    settings.write_text(re.sub(r"(?m)^encryptionsalt:.*\n", "", settings.read_text()))


def extracted(commit: str, folder: Path, repository: Path = PROJECT_DIR) -> Path:
    """Extract a version, and return its folder. A shallow clone fetches the commit first."""

    def git(*arguments: str, check: bool = False) -> subprocess.CompletedProcess[bytes]:
        command = ["git", *arguments]
        return subprocess.run(command, cwd=repository, capture_output=True, check=check, timeout=_GIT_SECONDS)

    if git("cat-file", "-e", commit).returncode:
        shallow = git("rev-parse", "--is-shallow-repository").stdout.strip() == b"true"
        fetched = git("fetch", *(["--depth=1"] if shallow else []), "origin", commit)
        assert fetched.returncode == 0, (
            f"This clone lacks the commit {commit}, from which the test upgrades, and cannot fetch it from origin."
            f" Run `git fetch REPOSITORY {commit}` with a repository that has it.\n{fetched.stderr.decode()}"
        )
    folder.mkdir(parents=True)
    archive = git("archive", commit, check=True).stdout
    subprocess.run(["tar", "--extract", f"--directory={folder}"], input=archive, check=True)
    (folder / ".venv").symlink_to(PROJECT_DIR / ".venv")
    return folder
