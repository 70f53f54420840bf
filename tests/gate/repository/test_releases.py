"""Tests get an earlier version in a shallow clone too."""

import subprocess

import pytest

from tests.support.releases import extracted


def git(folder, *arguments):
    command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout.strip()


@pytest.fixture
def clone(tmp_path):
    """Return a clone with only the second of the two commits of the repository in `tmp_path`."""
    git(tmp_path, "init")
    for version in ("old", "new"):
        (tmp_path / "version").write_text(version)
        git(tmp_path, "add", "version")
        git(tmp_path, "commit", "--message", version)
    git(tmp_path, "clone", "--depth=1", tmp_path.as_uri(), "clone")
    return tmp_path / "clone"


def test_a_shallow_clone_fetches_the_commit(clone, tmp_path):
    folder = extracted(git(tmp_path, "rev-parse", "HEAD^"), tmp_path / "old", clone)
    assert (folder / "version").read_text() == "old"


def test_a_full_clone_stays_full(clone, tmp_path):
    git(clone, "fetch", "--unshallow")
    git(tmp_path, "commit", "--allow-empty", "--message", "newest")
    extracted(git(tmp_path, "rev-parse", "HEAD"), tmp_path / "newest", clone)
    assert git(clone, "rev-parse", "--is-shallow-repository") == "false"


def test_a_commit_that_cannot_be_fetched_is_named(clone, tmp_path):
    commit = git(tmp_path, "rev-parse", "HEAD^")
    git(clone, "remote", "remove", "origin")
    with pytest.raises(AssertionError, match=f"git fetch REPOSITORY {commit}"):
        extracted(commit, tmp_path / "old", clone)
