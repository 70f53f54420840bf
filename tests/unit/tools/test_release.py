"""The changelog and the notes of a release, and the version and links in other files."""

from datetime import date
from pathlib import Path

import pytest

from tools.release import ROOT, ReleaseError, as_notes, release, write_version

DAY = date(2026, 12, 22)
CHANGELOG = """\
# Changelog

## [Unreleased]

### Added

- A
  [thing](docs/thing.md), as [others](https://example.com) have.

## [1.9.0] - 2026-11-26

- Old.
"""


def test_the_unreleased_changes_get_the_version() -> None:
    changelog, changes = release(CHANGELOG, "1.10.0", DAY)
    assert changelog == CHANGELOG.replace("[Unreleased]\n", "[Unreleased]\n\n## [1.10.0] - 2026-12-22\n")
    notes = "### Added\n\n- A [thing](https://base/docs/thing.md), as [others](https://example.com) have."
    assert as_notes(changes, "https://base") == notes
    with pytest.raises(ReleaseError, match="no unreleased changes"):
        release(changelog, "1.11.0", DAY)


@pytest.mark.parametrize("version", ["v2.0.0", "2.0", "2.0.0-rc.1", "02.0.0", "1.9.0", "1.8.9", ""])
def test_a_wrong_version_is_refused(version: str) -> None:
    with pytest.raises(ReleaseError, match="version"):
        release(CHANGELOG, version, DAY)


def test_the_version_and_the_links_to_this_repository_are_replaced(tmp_path: Path) -> None:
    """The first release replaces a placeholder, and the first of a fork the address of the original."""
    project = (
        '[project]\nversion = "{version}"\n[project.urls]\nSource = "https://{address}"\n[tool]\nversion = "9.9.9"\n'
    )
    page = (
        "pip install 'consul-cluster @ git+https://{address}@v{version}'\n"
        "[settings](https://{address}/blob/v{version}/docs/reference/settings.md), [issues](https://{address}/issues)\n"
        "pulumi package add {address}/plugin@v{version} # not github.com/our/consul-k8s/plugin@v0.9.0\n"
    )
    (tmp_path / "docs/how-to").mkdir(parents=True)
    written = {"pyproject.toml": project, "README.md": page, "docs/how-to/other-languages.md": page}
    last = {"address": "github.com/OWNER/REPOSITORY", "version": "0.1.0"}
    for file, text in written.items():
        (tmp_path / file).write_text(text.format(**last))
    for address, version in (("github.com/our/consul", "0.2.0"), ("github.com/a-fork/consul.hcl", "0.10.0")):
        write_version(tmp_path, address, version)
        for file, text in written.items():
            assert (tmp_path / file).read_text() == text.format(address=address, version=version)


@pytest.mark.parametrize(
    ("page", "released"),
    [
        ("README.md", 'pip install "consul-cluster @ git+https://github.com/our/consul@v9.0.0"\n'),
        ("components/README.md", "](https://github.com/our/consul/blob/v9.0.0/docs/reference/settings.md)"),
        ("docs/how-to/other-languages.md", "pulumi package add github.com/our/consul/plugin@v9.0.0\n"),
    ],
)
def test_pages_have_no_placeholder_and_a_release_writes_its_address(tmp_path: Path, page: str, released: str) -> None:
    assert "OWNER/REPOSITORY" not in (ROOT / page).read_text()
    (tmp_path / page).parent.mkdir(parents=True, exist_ok=True)
    for file in ("pyproject.toml", page):
        (tmp_path / file).write_text((ROOT / file).read_text())
    write_version(tmp_path, "github.com/our/consul", "9.0.0")
    assert released in (tmp_path / page).read_text()
