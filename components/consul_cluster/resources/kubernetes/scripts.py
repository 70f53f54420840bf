"""Prepare the programs that run in pods: docs/adr/0044-programs-in-pods.md. Pure."""

import re
from pathlib import Path

LIBRARY = Path(__file__).with_name("library.sh")

IMAGE_PROGRAMS = [
    "cat",
    "consul",
    "curl",
    "cut",
    "date",
    "env",
    "grep",
    "head",
    "jq",
    "mkdir",
    "mktemp",
    "mv",
    "rm",
    "sed",
    "seq",
    "sha256sum",
    "sleep",
    "sort",
    "stat",
    "tail",
    "timeout",
    "touch",
    "tr",
    "uniq",
    "wc",
]
"""What the programs need of Consul's image, besides a shell. corefile.sh itself checks for getent."""

_INCLUDE = ". library.sh\n"


def without_comments(text: str) -> str:
    """Return a text without comment lines and blank lines, so that a changed comment restarts no pod.

    A line is a comment if `#` is its first character after blanks, also inside a string.
    """
    return "".join(f"{line}\n" for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#"))


def read_program(path: Path) -> str:
    """Return a shell program as a pod gets it. It must not contain `$$`, which Kubernetes replaces with `$`."""
    start, _, rest = path.read_text("utf-8").partition(_INCLUDE)
    whole = re.sub(r"^\. (\S+)$", lambda line: (path.parent / line[1]).read_text("utf-8"), rest, flags=re.MULTILINE)
    return without_comments(start) + with_library(whole)


def with_library(code: str) -> str:
    """Return shell code after the paragraphs of the library that it uses. A change of the others restarts no pod."""
    code = without_comments(code)
    paragraphs = filter(None, map(without_comments, LIBRARY.read_text("utf-8").split("\n\n")))
    by_name = {re.split("[(=]", paragraph)[0]: paragraph for paragraph in paragraphs}
    used: set[str] = set()
    texts = [code]
    for text in texts:
        names = (by_name.keys() & re.findall(r"[\w./-]+", text)) - used
        used |= names
        texts += (by_name[name] for name in names)
    return "".join(paragraph for name, paragraph in by_name.items() if name in used) + code


def shell(program: Path, *arguments: str) -> list[str]:
    """Return the command that runs a program."""
    return ["sh", "-c", read_program(program), program.stem, *arguments]


def in_sequence(*programs: Path) -> list[str]:
    """Return the command that runs programs, each in a shell of its own, up to the first that fails."""
    return ["sh", "-c", 'for program; do sh -c "$program" || exit; done', "sh", *map(read_program, programs)]
