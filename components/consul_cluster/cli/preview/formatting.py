"""Format a preview: as text for the terminal, and as Markdown for a comment on a pull request."""

import difflib
import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from itertools import accumulate, chain, groupby
from operator import attrgetter

from consul_cluster.cli.preview.events import OPERATIONS, Change, Preview
from consul_cluster.cli.preview.properties import printable

# GitHub refuses longer comments.
MAX_COMMENT_CHARACTERS = 65536

# How many deleted or replaced resources the top of a comment names.
_MAX_NAMES = 20

_SIGNS = {"delete": "-", "replace": "!", "update": "~", "import": "=", "create": "+"}


def summary(preview: Preview) -> str:
    """Return the counts, those that may lose data first: `1 to replace, 2 to create, 20 unchanged`."""
    counts = [(len(preview.of(operation)), f"to {operation}") for operation in OPERATIONS]
    parts = [f"{count} {word}" for count, word in [*counts, (preview.unchanged, "unchanged")] if count]
    return ", ".join(parts) or "nothing declared"


def verdict(preview: Preview, *, failed: bool) -> str:
    """Return the result in a few words."""
    if preview.violations:
        return f"refused by policies: {len(preview.violations)}"
    if failed:
        return "failed"
    return "no changes" if not preview.changes else "passed"


def text(stack: str, preview: Preview, note: str, *, failed: bool) -> str:
    """Return the preview as text."""
    lines = [
        f"Preview of stack {stack}: {verdict(preview, failed=failed)}",
        *preview.restarts,
        *([note] if note else []),
        "",
    ]
    lines += [*chain.from_iterable(diff(preview)), ""] if preview.changes else []
    lines += [f"{summary(preview)}; {_checked(preview)}"]
    lines += ["", *problems(preview)] if preview.violations or preview.errors or preview.warnings else []
    return _without_suffixes("\n".join(lines), preview) + "\n"


def markdown(stack: str, preview: Preview, note: str, *, failed: bool) -> str:
    """Return the preview as Markdown, cut to the length of a comment. Two previews of one change give equal results."""
    sign = "❌" if failed else "✅"
    lines = [f"### {sign} Preview of stack {_code(printable(stack))}: {verdict(preview, failed=failed)}", ""]
    lines += [*_fenced(preview.restarts, "text"), ""] if preview.restarts else []
    lines += [note, ""] if note else []
    lines += [f"**{summary(preview)}**; {_checked(preview)}", ""]
    lines += [f"Fingerprint of all changes: `{fingerprint(preview)}`", ""] if preview.changes else []
    if lost := [*preview.of("delete"), *preview.of("replace")]:
        names = ", ".join(_code(str(change)) for change in lost[:_MAX_NAMES])
        more = f" and {len(lost) - _MAX_NAMES} more" if len(lost) > _MAX_NAMES else ""
        lines += [f"⚠️ **Deleted or replaced:** {names}{more}", ""]
    if found := list(problems(preview)):
        lines += [*_fenced(_cut(found, MAX_COMMENT_CHARACTERS // 2), "text"), ""]
    rest = MAX_COMMENT_CHARACTERS - len("\n".join(lines)) - 200
    if preview.changes:
        shown = _fenced(_cut(_longest_cut(list(diff(preview)), rest), rest), "diff")
        lines += ["<details open><summary>Changes</summary>", "", *shown, "", "</details>"]
    return _without_suffixes("\n".join(lines), preview)[: MAX_COMMENT_CHARACTERS - 1].rstrip() + "\n"


def fingerprint(preview: Preview) -> str:
    """Return a hash of the whole preview, with what a comment leaves out: docs/adr/0032-approve-a-preview.md."""
    changes = [change for operation in OPERATIONS for change in preview.of(operation)]
    # Without `sources` as a salt, a reader could guess a weak secret from the hash.
    unmasked = [change.unmasked for change in changes if preview.sources]
    parts = [
        [(change.operation, change.urn, *_differences(change)) for change in changes],
        unmasked,
        [*problems(preview)],
    ]
    return hashlib.sha256(preview.sources + _without_suffixes(json.dumps(parts), preview).encode()).hexdigest()


def deviations(approved: str, markdown: str) -> list[str]:
    """Return how a preview differs from an approved one, as the lines of a diff. Both are results of `markdown`."""
    return list(difflib.unified_diff(approved.splitlines(), markdown.splitlines(), "approved", "now", lineterm=""))


def problems(preview: Preview) -> Iterator[str]:
    """Yield the violations, errors and warnings."""
    yield from map(str, preview.violations)
    for kind, messages in (("error", preview.errors), ("warning", preview.warnings)):
        for message in messages:
            yield message if message.startswith(kind) else f"{kind}: {message}"


def diff(preview: Preview) -> Iterator[list[str]]:
    """Yield the lines of each change, those that may lose data first. A new stack has one line for each kind."""
    created = preview.of("create")
    if not preview.unchanged and len(created) == len(preview.changes):
        for kind, changes in groupby(created, key=attrgetter("kind")):
            yield [f"+ create  {kind} {', '.join(change.name for change in changes)}"]
        yield ["  The values of a new stack are left out: pulumi preview --diff shows them."]
        return
    for operation in OPERATIONS:
        for change in preview.of(operation):
            yield [f"{_SIGNS[operation]} {operation:8}{change}", *_differences(change)]


def _differences(change: Change) -> Iterator[str]:
    for difference in change.differences:
        reason = "  (forces the replacement)" if difference.replaces else ""
        yield f"      {difference.path}{reason}"
        yield from (f"-       {line}" for line in difference.removed)
        yield from (f"+       {line}" for line in difference.added)


def _without_suffixes(text: str, preview: Preview) -> str:
    """Return the text with a question mark for each random character of a generated name."""
    for name in preview.generated_names:
        prefix, dash, suffix = name.rpartition("-")
        text = text.replace(name, prefix + dash + "?" * len(suffix))
    return text


def _code(text: str) -> str:
    """Return a line as inline code, in which Markdown, HTML and mentions have no effect."""
    ticks = "`" * (_most_backticks([text]) + 1)
    return f"{ticks} {text} {ticks}" if "`" in text else f"`{text}`"


def _most_backticks(lines: Sequence[str]) -> int:
    return max((len(run) for line in lines for run in re.findall(r"`+", line)), default=0)


def _fenced(lines: Sequence[str], language: str) -> list[str]:
    """Return a code block, with a fence longer than any in `lines`."""
    fence = "`" * max(3, _most_backticks(lines) + 1)
    return [f"{fence}{language}", *lines, fence]


def _longest_cut(changes: list[list[str]], characters: int) -> list[str]:
    """Return the lines of all changes. The longest changes are cut, so that they leave room for the others."""
    for done, lines in enumerate(sorted(changes, key=_size)):
        # 100 characters are for the line that `_cut` adds.
        lines[1:] = _cut(lines[1:], characters // (len(changes) - done) - _size(lines[:1]) - 100)
        characters -= _size(lines)
    return [*chain.from_iterable(changes)]


def _cut(lines: list[str], characters: int) -> list[str]:
    """Return as many lines as fit into `characters`, and a line with the number of the others."""
    for index, used in enumerate(accumulate(_size([line]) for line in lines)):
        if used > characters:
            return [
                *lines[:index],
                f"… {len(lines) - index} more lines: the job's log has them",
            ]
    return lines


def _size(lines: Sequence[str]) -> int:
    """Return how many characters the lines may need in a code block: each backtick may make both fences longer."""
    return sum(len(line) + 1 + 2 * line.count("`") for line in lines)


def _checked(preview: Preview) -> str:
    return f"policy pack {', '.join(preview.packs)}" if preview.packs else "no policy was checked"
