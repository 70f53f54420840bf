"""Find mistakes in the regular expressions that Envoy compiles: https://github.com/google/re2/wiki/Syntax. Pure.

Python's `re` cannot judge them: it refuses `[\\w-.]` and `\\pL`, and accepts lookaround.
"""

import re

_ESCAPE = r"\\(?:[pPx]\{[^}]*\}|[pP][A-Z]|x[0-9a-fA-F]{2}|0[0-7]{0,2}|[1-7][0-7]{1,2}|[afnrtvdDsSwW]|[^a-zA-Z0-9])"
_MEMBER = rf"\[:\^?[a-z]+:\]|{_ESCAPE}|[^\\]"
_TOKEN = re.compile(
    rf"""
      (?P<nothing>\(\?[imsU]*(?:-[imsU]+)?\)|\\Q(?:\\E|\Z))
    | (?P<open>\((?:\?P?<\w+>|\?[imsU]*(?:-[imsU]+)?:|(?!\?)))
    | (?P<close>\))
    | (?P<bar>\|)
    | (?P<repeat>(?:[*+?]|\{{(?P<least>0|[1-9][0-9]{{0,8}})(?:,(?P<most>0|[1-9][0-9]{{0,8}})?)?\}})\??)
    | \[\^?+(?P<members>(?>{_MEMBER})(?:(?!\])(?>{_MEMBER}))*+)\]
    | \\Q.*?(?:\\E|\Z) | \\[AbBzC] | {_ESCAPE} | [^\\\[(]
    """,
    re.VERBOSE | re.DOTALL,
)
_RANGE = re.compile(rf"\[:\^?[a-z]+:\]|(?=\\[pPdDsSwW]){_ESCAPE}|({_MEMBER})(?:-({_MEMBER}))?", re.DOTALL)

_MOST_REPETITIONS = 1000


def is_re2(pattern: str) -> bool:
    """Return whether RE2 may accept a pattern. It has further limits, such as the names of classes and the size."""
    position, depth, has_operand, last = 0, 0, False, ""
    while position < len(pattern):
        if not (token := _TOKEN.match(pattern, position)):
            return False
        kind, position = token.lastgroup or "", token.end()
        depth += (kind == "open") - (kind == "close")
        if depth < 0 or (kind == "members" and _has_reversed_range(token["members"])):
            return False
        if kind == "repeat":
            least = int(token["least"] or 0)
            if not has_operand or last == "repeat" or not least <= int(token["most"] or least) <= _MOST_REPETITIONS:
                return False
        has_operand, last = has_operand if kind == "nothing" else kind not in ("open", "bar"), kind
    return depth == 0


def _has_reversed_range(members: str) -> bool:
    return any(len(first) == len(last) == 1 and first > last for first, last in _RANGE.findall(members))
