"""Text in what users write, and in messages about it. Pure."""

import json
import string

_LOWER = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)


def lower(text: str) -> str:
    """Return a text with its ASCII letters in lower case. `str.lower` would also turn the Kelvin sign into a `k`."""
    return text.translate(_LOWER)


def letters(key: str) -> str:
    """Return what all spellings of a key have in common. Consul accepts a key in any case, and with underscores."""
    return lower(key).replace("_", "")


def quoted(value: object) -> str:
    """Return a value as JSON on one line. If a character is invisible, all but ASCII are escaped."""
    text = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return text if text.isprintable() else json.dumps(value, separators=(",", ":"))
