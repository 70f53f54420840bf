"""The problems with settings that pydantic finds. Pure."""

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from pydantic import ValidationError

from consul_cluster.settings.problems import HIDDEN, NOT_SHOWN, Problem, Refusal, SettingsError
from consul_cluster.settings.setting import Entry
from consul_cluster.settings.written_forms import is_changed_date

NO_SUCH_KEY = "there is no such key"

QUOTES = "YAML may have changed it, so put it in quotes"
"""What to do with a value that YAML does not take for text."""

# A list as people write it without brackets.
_WORDS = re.compile(r"[\w./:-]+([,\s]+[\w./:-]+)*")


def problems_of(error: ValidationError, entries: Collection[Entry]) -> Iterator[Problem]:
    """Yield the problems, at most one for each setting, without the values of settings that are always secrets."""
    by_key = {name: entry for entry in entries for name in (entry.key, entry.name)}
    reported: set[str] = set()
    for detail in error.errors(include_url=False):
        cause = detail.get("ctx", {}).get("error")
        if isinstance(cause, SettingsError):
            yield from cause.problems
            return
        entry = by_key[str(detail["loc"][0])]
        if entry.key not in reported:
            reported.add(entry.key)
            refusal = cause if isinstance(cause, Refusal) else Refusal()
            yield without_secrets(_problem(entry, detail, refusal), (), entries)


def _problem(entry: Entry, detail: Mapping[str, Any], refusal: Refusal) -> Problem:
    """Return the problem with a setting, or with the part of it that is wrong."""
    place = [part for part in detail["loc"][1:] if part != "[key]"]
    path = "".join(map(as_path, place)) + refusal.path
    value = detail["input"] if refusal.value is None else refusal.value
    reason, instead = refusal.reason, refusal.instead
    # The reason of a validator also says what is allowed.
    allowed = "" if reason else (refusal.allowed if place and refusal.allowed else entry.setting.allowed)
    if detail["type"] == "missing":
        value = None
    elif detail["type"] == "extra_forbidden":
        value, reason = NOT_SHOWN, NO_SUCH_KEY
    elif "[key]" in detail["loc"]:
        value = NOT_SHOWN  # the path ends with it
    elif isinstance(value, list | tuple | dict):
        # Its values may be secrets.
        value, reason = NOT_SHOWN, reason or ("it is a map" if isinstance(value, dict) else "it is a list")
    elif detail["type"] == "tuple_type" and value is not None and _WORDS.fullmatch(str(value)):
        reason, instead = "it is not a list", re.split(r"[,\s]+", str(value))
    elif is_changed_date(value):
        reason = QUOTES
    return Problem(entry.key, value, allowed, reason, path, instead)


def as_path(part: int | str) -> str:
    """Return an index or a key as in `[2].effect` and `["example.com/team"]`."""
    if isinstance(part, int):
        return f"[{part}]"
    return f".{part}" if part.isidentifier() else f'["{part}"]'


def without_secrets(problem: Problem, secret_keys: Collection[str], entries: Collection[Entry]) -> Problem:
    """Return a problem without the value of a secret, and without a reason that tells something about one."""
    always = {entry.key for entry in entries if entry.setting.secret}
    allowed = next((entry.setting.allowed for entry in entries if entry.key == problem.key), problem.allowed)
    if problem.key in always or problem.key in secret_keys:
        return Problem(problem.key, None if problem.value is None else HIDDEN, allowed)
    if any(key in problem.reason for key in secret_keys):
        return problem._replace(reason="", allowed=allowed)
    return problem
