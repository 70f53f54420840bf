"""Find mistakes in the regular expressions that Envoy compiles: https://github.com/google/re2/wiki/Syntax. Pure.

Python's `re` cannot judge them: it refuses `[\\w-.]` and `\\pL`, and accepts lookaround.
"""

import re

_POSIX_NAME = "alnum|alpha|ascii|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit"
_CLASS = rf"\\(?:[dDsSwW]|[pP](?:[CLMNPSZ]|\{{\^?[A-Z][A-Za-z_]*\}}))|\[:\^?(?:{_POSIX_NAME}):\]"
_ESCAPE = r"\\(?:x\{[0-9a-fA-F]+\}|x[0-9a-fA-F]{2}|0[0-7]{0,2}|[1-7][0-7]{1,2}|[afnrtv]|[^a-zA-Z0-9])"
_CHARACTER = rf"{_ESCAPE}|[^\\]"
_MEMBER = rf"{_CLASS}|(?!\[:\^?\w*:\])(?:{_CHARACTER})(?:-(?!\])(?:{_CHARACTER})|(?!-[^\]]))"
_TOKEN = re.compile(
    rf"""
      (?P<nothing>\(\?[imsU]*(?:-[imsU]+)?\)|\\Q(?:\\E|\Z))
    | (?P<open>\((?:\?P?<\w+>|\?[imsU]*(?:-[imsU]+)?:|(?!\?)))
    | (?P<close>\))
    | (?P<bar>\|)
    | (?P<repeat>(?:[*+?]|\{{(?P<least>0|[1-9][0-9]{{0,8}})(?:,(?P<most>0|[1-9][0-9]{{0,8}})?)?\}})\??)
    | \[\^?+(?P<members>(?>{_MEMBER})(?:(?!\])(?>{_MEMBER}))*+)\]
    | \\Q.*?(?:\\E|\Z) | \\[AbBzC] | (?=\\)(?:{_CLASS}) | {_ESCAPE} | [^\\\[(]
    """,
    re.VERBOSE | re.DOTALL,
)
_RANGE = re.compile(rf"{_CLASS}|({_CHARACTER})(?:-({_CHARACTER}))?", re.DOTALL)

_MOST_REPETITIONS = 1000


def is_re2(pattern: str) -> bool:
    """Return whether RE2 may accept a pattern. It has further limits, such as Unicode's scripts and the size."""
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
    return any(_code(first) > _code(last) >= 0 for first, last in _RANGE.findall(members))


def _code(character: str) -> int:
    """Return the code of a character, which may be escaped; -1 if it is not known."""
    if character.startswith("\\x"):
        return int(character[2:].strip("{}"), 16)
    return ord(character) if len(character) == 1 else -1
