"""Problems with settings, and the error that reports them."""

import json
import re
from collections.abc import Collection, Sequence
from typing import NamedTuple, cast

from pulumi import RunError
from pydantic.alias_generators import to_snake

from consul_cluster.basics.identity import PROJECT
from consul_cluster.settings.written_forms import UUID

HIDDEN = "[secret]"
"""What messages show instead of a secret."""

NOT_SHOWN = object()
"""The value of an unknown key, which may be a secret."""

_MOST_CHARACTERS = 100

# What looks like a secret in a setting that is not secret: a private key or its base64, a password in a URL, a token,
# and other long texts with digits and both letter cases, such as a gossip key.
_SECRET = re.compile(
    rf"PRIVATE KEY|LS0tLS1CRUdJTi|//[^\s/@]+@|{UUID}"
    r"|(?=[a-zA-Z+/]*[0-9])(?=[a-z0-9+/]*[A-Z])(?=[A-Z0-9+/]*[a-z])[A-Za-z0-9+/]{20,}"
)

_KEY = re.compile(r"\b[a-z]+([A-Z][a-z]*)+\b")


class Problem(NamedTuple):
    """A setting that cannot be used: its key, its value (None: not set), and the values that are allowed.

    `allowed` is empty if `reason`, which says what is wrong with the value, also says what to do.
    """

    key: str
    value: object
    allowed: str
    reason: str = ""
    path: str = ""
    """Where the value is inside of the setting, such as `[2].effect`; empty for the whole setting."""
    instead: object = None
    """The value that was probably meant."""

    def __str__(self) -> str:
        # The key of another project begins with the name of that project.
        name = self.key if ":" in self.key else f"{PROJECT}:{self.key}"
        return f"{name}{self.path}{self._value()} {self._cause(_in_yaml(self.instead))}"

    def in_project(self, project: str) -> "Problem":
        """Return the same for a copy of this program whose project has another name."""
        key = self.key if project == PROJECT or ":" in self.key else f"{project}:{self.key}"
        return self._replace(key=key, reason=self.reason.replace(f"{PROJECT}:", f"{project}:"))

    def in_python(self) -> str:
        """Return the same for an argument of `Settings`, with the names of the arguments."""
        # The path may have keys that somebody has chosen, such as environment variables.
        return f"{_with_names(self.key)}{self.path}{self._value()} {_with_names(self._cause(_in_json(self.instead)))}"

    def _value(self) -> str:
        if self.value is NOT_SHOWN:
            return ""
        text = "(not set)" if self.value is None else _in_json(self.value)
        # A text of several lines is a file, perhaps with credentials. The search takes long in a long text.
        start = text[: 2 * _MOST_CHARACTERS]
        if _SECRET.search(start) or r"\n" in start.replace(r'\n"', '"'):
            text = _in_json(HIDDEN)
        return f" = {text if len(text) <= _MOST_CHARACTERS else f'{text[:_MOST_CHARACTERS]}…'}"

    def _cause(self, instead: str) -> str:
        reason = f": {self.reason}" if self.reason else ""
        correction = f"; write {instead}" if self.instead is not None else ""
        allowed = f"; allowed: {self.allowed}" if self.allowed else ""
        return f"cannot be used{reason}{correction}{allowed}"


class Refusal(ValueError):  # noqa: N818 - it reads like the messages
    """Why a validator does not accept a value; the arguments are those of a Problem."""

    def __init__(
        self, reason: str = "", *, allowed: str = "", path: str = "", value: object = None, instead: object = None
    ) -> None:
        self.reason, self.allowed, self.path, self.value, self.instead = reason, allowed, path, value, instead
        super().__init__(reason or allowed)


class SettingsError(ValueError, RunError):
    """The settings cannot be used; the message has one line for each problem. Pulumi shows it without a traceback."""

    def __init__(self, problems: Sequence[Problem], *, in_python: bool | Collection[str] = False) -> None:
        """`in_python` is whether the settings are arguments in Python, or the keys of those that are."""
        self.problems = list(problems)
        keys = [each.key for each in problems] if in_python is True else in_python or ()
        super().__init__("\n".join(each.in_python() if each.key in keys else str(each) for each in problems))


def _with_names(text: str) -> str:
    """Return a text with `storage_class` for `consul-cluster:storageClass`."""
    return _KEY.sub(lambda key: to_snake(key[0]), text.replace(f"{PROJECT}:", ""))


def _in_json(value: object) -> str:
    """Return a value in JSON, with the code of each character that is not visible."""
    text = json.dumps(value, default=repr, ensure_ascii=False)
    return "".join(each if each.isprintable() else f"\\u{ord(each):04x}" for each in text)


def _in_yaml(value: object) -> str:
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(str, cast('Sequence[object]', value)))}]"
    return str(value)
