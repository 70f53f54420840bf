"""The pages of docs/how-to/programs: their settings, files and commands, for tests that follow them."""

import re
from dataclasses import dataclass
from typing import Any

import yaml

from tests.support.stack import PROJECT_DIR

FOLDER = PROJECT_DIR / "docs/how-to/programs"

_BLOCK = re.compile(r"^```(\w+)\n(.*?)^```", re.DOTALL | re.MULTILINE)


@dataclass(frozen=True)
class Page:
    """The page `<name>.md`."""

    name: str

    @property
    def text(self) -> str:
        return (FOLDER / f"{self.name}.md").read_text()

    def block(self, heading: str, language: str) -> str:
        """Return the only block of a language in a section."""
        section = self.text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        (found,) = [code for each, code in _BLOCK.findall(section) if each == language]
        return found

    @property
    def settings(self) -> dict[str, Any]:
        """Return the settings of the stack. The keys have no namespace."""
        written: dict[str, Any] = yaml.safe_load(self.block("Set up the stack", "yaml"))
        assert all(key.startswith("consul-cluster:") for key in written)
        return {key.partition(":")[2]: value for key, value in written.items()}

    @property
    def files(self) -> dict[str, str]:
        """Return the blocks that begin with a comment which is a file's name, by that name."""
        blocks = (code for _, code in _BLOCK.findall(self.text))
        return {named[1]: code for code in blocks if (named := re.match(r"(?:#|//) ([\w-]+\.\w+)\n", code))}


PAGES = [Page(path.stem) for path in sorted(FOLDER.glob("*.md")) if path.stem != "README"]


def all_settings() -> dict[str, Any]:
    """Return the union of the settings of all pages."""
    union: dict[str, Any] = {}
    for page in PAGES:
        for key, value in page.settings.items():
            if isinstance(value, list):
                union[key] = [*union.get(key, []), *value]
            elif isinstance(value, dict):
                assert not union.get(key, {}).keys() & value, f"{page.name} shares an entry of {key} with another page"
                union[key] = union.get(key, {}) | value
            else:
                assert union.setdefault(key, value) == value, f"{page.name} contradicts another page in {key}"
    return union
