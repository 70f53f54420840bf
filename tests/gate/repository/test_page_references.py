"""The pages and sections that messages and comments name exist. test_docs.py checks the links of the pages."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.releases import working_tree
from tests.support.stack import PROJECT_DIR

# A page of the manual, or a README beside the code. An anchor or a heading may follow.
REFERENCE = re.compile(
    r"(?<![\w/.-])(?P<page>docs/[\w/-]+\.md|[a-z][\w/]*/README\.md|README\.md beside this file)"
    r"(?:#(?P<anchor>[\w-]+)|, (?P<section>[A-Z].*))?"
)
# The end of a line in a comment, a docstring or a string that goes on in the next line.
LINE_BREAK = re.compile(r'(?:(?<= )"\n *f?"|(?<=[\w,])\n *(?:# )?)')

# The key of Consul's builds is a hash of this file, so an edit makes every user build Consul again. Correct the path
# with the file's next change.
STALE = "tools/toolchain/consul_source.py: docs/toolchain.md"


def headings(page: Path) -> list[str]:
    return [heading.replace("`", "") for heading in re.findall(r"^#+ (.*)", page.read_text(), re.MULTILINE)]


def broken_references(file: Path, text: str) -> Iterator[str]:
    for start in re.finditer(r"docs/|[\w/]*README\.md", text := LINE_BREAK.sub(" ", text).replace("  ", " ")):
        if not (found := REFERENCE.match(text, start.start())):
            continue
        name = found["page"].removesuffix(" beside this file")
        # The path of a README starts at a folder above the file.
        folders = [file.parent] if name == "README.md" else [*file.parents, PROJECT_DIR / "components/consul_cluster"]
        page = next((folder / name for folder in folders if (folder / name).is_file()), None)
        if page is None:
            yield name
        elif found["anchor"]:
            anchors = [re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings(page)]
            if found["anchor"] not in anchors:
                yield found[0]
        elif found["section"] and not any(re.match(rf"{re.escape(h)}\b", found["section"]) for h in headings(page)):
            yield found[0][:120]


def test_every_page_and_section_that_a_source_names_exists() -> None:
    broken: list[str] = []
    for name in working_tree():
        file = PROJECT_DIR / name
        # Snapshots repeat the sources. This file and the tests of the release make up pages.
        if file.suffix not in (".md", ".png", ".ambr") and file.name not in (Path(__file__).name, "test_release.py"):
            broken += [f"{name}: {each}" for each in broken_references(file, file.read_text(errors="replace"))]
    assert broken == [STALE], "\n".join(broken)


@pytest.mark.parametrize(
    "text",
    [
        "See docs/gone.md.",
        "See docs/reference/testing.md#gone.",
        "See docs/reference/testing.md, Gone.",
        "# See docs/reference/testing.md,\n# Gone.",
        '"See docs/reference/testing.md, "\n    "Gone"',
        "See gone/README.md.",
        "See agents/README.md, Gone.",
    ],
)
def test_a_missing_page_or_section_is_found(text: str) -> None:
    assert list(broken_references(Path(__file__), text))
