"""Write a new version into the files of this repository, and print the notes for the release on GitHub.

The workflow Release runs it with the machine's Python, so it needs only the standard library.
"""

import datetime
import os
import re
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[1]

_UNRELEASED = "## [Unreleased]\n"

_WITH_ADDRESS = ("pyproject.toml", "README.md", "components/README.md", "docs/**/*.md", "examples/*/README.md")
"""The files that name this repository and its last release."""

_FROM_A_RELEASE = {
    "pip install .    # in the root folder of this clone": (
        'pip install "consul-cluster @ git+https://{address}@v{version}"'
    ),
    'pulumi package add "$plugin"': "pulumi package add {address}/plugin@v{version}",
}
"""Commands that work in a clone without tags, and what the first release writes in their place."""

_URLS = """
[project.urls]
Source = "https://{address}"
Documentation = "https://{address}/tree/v{version}/docs"
Changelog = "https://{address}/blob/v{version}/CHANGELOG.md"
Issues = "https://{address}/issues"
"""

_DESCRIPTION = "components/README.md"
"""The package's description. It is read outside the repository, so a release makes its links absolute."""


class ReleaseError(Exception):
    """The version or the changelog does not allow a release."""


def release(changelog: str, version: str, date: datetime.date) -> tuple[str, str]:
    """Return the changelog with the new version, and its section without the heading."""
    # Pulumi takes a version with a suffix, such as 1.2.0-rc.1, for a commit.
    if not re.fullmatch(r"(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}", version):
        raise ReleaseError(f"{version!r} cannot be the version; allowed: three numbers, such as 1.2.0")
    before, _, after = changelog.partition(_UNRELEASED)
    changes, heading, older = after.partition("\n## [")
    if not changes.strip():
        raise ReleaseError("CHANGELOG.md has no unreleased changes")
    if heading and _numbers(version) <= _numbers(last := older.partition("]")[0]):
        raise ReleaseError(f"The version {version} must be higher than the last one, {last}")
    return f"{before}{_UNRELEASED}\n## [{version}] - {date}\n{changes}{heading}{older}", changes.strip()


def as_notes(changes: str, base: str) -> str:
    """Return the changes for GitHub's release page: it keeps line breaks, and does not find relative links."""
    return re.sub(r"\]\((?![a-z]+:)", f"]({base}/", re.sub(r"(?<=\S)\n *(?=[^\s#-])", " ", changes))


def write_version(root: Path, address: str, version: str) -> None:
    """Write the version into pyproject.toml, and the repository's address and the version into all links to it.

    `address` is without the scheme, such as `github.com/owner/name`. The first release adds the links to
    pyproject.toml. In a fork, the address of the original is replaced.
    """
    pyproject = root / "pyproject.toml"
    if "urls" not in tomllib.loads(text := pyproject.read_text())["project"]:
        pyproject.write_text(text + _URLS.format(address=address, version=version))
    old = tomllib.loads(pyproject.read_text())["project"]["urls"]["Source"].removeprefix("https://")
    # The address, and what a link has before the version. Another repository's name may begin with this one's.
    link = re.compile(rf"""{re.escape(old)}(?![\w-])(?:([^\s)"]*?[@/]v)\d+\.\d+\.\d+)?""")
    for file in (file for pattern in _WITH_ADDRESS for file in root.glob(pattern)):
        text = link.sub(lambda found: address + (f"{found[1]}{version}" if found[1] else ""), file.read_text())
        for in_clone, released in _FROM_A_RELEASE.items():
            text = text.replace(in_clone, released.format(address=address, version=version))
        if file == root / _DESCRIPTION:
            text = text.replace("](../", f"](https://{address}/blob/v{version}/")
        file.write_text(text)
    text = pyproject.read_text()
    pyproject.write_text(re.sub('^version = "[^"]*"', f'version = "{version}"', text, count=1, flags=re.MULTILINE))


def _numbers(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def main(version: str) -> None:
    """Write the changelog and the version, and print the notes."""
    address = f"github.com/{os.environ['GITHUB_REPOSITORY']}"
    file = ROOT / "CHANGELOG.md"
    changelog, changes = release(file.read_text(), version, datetime.datetime.now(datetime.UTC).date())
    file.write_text(changelog)
    write_version(ROOT, address, version)
    print(as_notes(changes, f"https://{address}/blob/v{version}"))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except ReleaseError as error:
        sys.exit(str(error))
