"""Placeholders for the values that a preview does not know, so that it can check and declare the rest. Pure."""

import re
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from typing import Any, cast

from consul_cluster.settings.problems import HIDDEN, NOT_SHOWN, Problem, SettingsError
from consul_cluster.settings.validation_errors import NO_SUCH_KEY

# A name, an image, a URL, a path, a host with a port, an account, an address and a range. Nobody uses these addresses.
_FORMS = (
    *("{name}", "{name}@sha256:" + "0" * 64, "https://{name}.invalid/{name}", "/{name}", "{name}.invalid:1"),
    *("{name}/{name}", "{address}", "{address}/32"),
)

PLACEHOLDER = re.compile(r"unknown\d{4}|255\.254\.\d+\.\d+")
"""What each placeholder contains."""

_NEEDED = (
    "this preview does not know its value, and needs it to tell which resources exist. Write a plain value, or first "
    "create the resources that it comes from: pulumi up --target"
)


@dataclass(frozen=True)
class Unknown:
    """A value that a preview does not know. `source` stands for the resources that it comes from."""

    source: Hashable


def needed(key: str) -> Problem:
    """Return the problem with a setting for which no placeholder can stand."""
    return Problem(key, NOT_SHOWN, "", _NEEDED)


def validate_with_placeholders(values: Mapping[str, Any], validate: Callable[..., None]) -> dict[str, bool]:
    """Call `validate(**values)` with a placeholder of the first valid form for each unknown value.

    A setting for which no form is valid is left out. Return the unknown settings, and whether they have placeholders.
    Raises SettingsError if the values are wrong even then.
    """
    numbers: dict[Hashable, int] = {}
    forms: dict[tuple[str, int], int] = {}
    left_out: set[str] = set()
    while True:
        texts: dict[str, dict[int, str]] = {key: {} for key in values}
        filled = {key: _filled(value, key, numbers, forms, texts[key]) for key, value in values.items()}
        unknown = {key: key not in left_out for key in values if texts[key]}
        try:
            validate(**{key: value for key, value in filled.items() if key not in left_out})
        except SettingsError as error:
            misfits = [problem for problem in error.problems if unknown.get(problem.key) and _may_misfit(problem)]
            if others := [problem for problem in error.problems if problem not in misfits]:
                # Without the settings that are left out, others may conflict.
                others = [problem for problem in others if problem.key not in left_out]
                raise SettingsError([*map(needed, sorted(left_out)), *others], in_python=True) from None
        else:
            return unknown
        for problem in misfits:
            wrong = [(problem.key, number) for number, text in texts[problem.key].items() if text == problem.value]
            forms |= {place: forms.get(place, 0) + 1 for place in wrong}
            if not wrong or forms[wrong[0]] == len(_FORMS):
                left_out.add(problem.key)


def _may_misfit(problem: Problem) -> bool:
    """Return whether a placeholder may be the cause of a problem."""
    return problem.reason != NO_SUCH_KEY and (
        problem.value in (NOT_SHOWN, HIDDEN) or bool(PLACEHOLDER.search(str(problem.value)))
    )


def _filled(
    value: Any, key: str, numbers: dict[Hashable, int], forms: Mapping[tuple[str, int], int], texts: dict[int, str]
) -> Any:
    """Return the value of the setting `key` with placeholders, and add them to `texts`.

    Placeholders in one setting differ. Those of two settings are equal if they have the same source.
    """
    if isinstance(value, dict):
        return {name: _filled(item, key, numbers, forms, texts) for name, item in cast("dict[Any, Any]", value).items()}
    if isinstance(value, list):
        return [_filled(item, key, numbers, forms, texts) for item in cast("list[Any]", value)]
    if not isinstance(value, Unknown):
        return value
    candidates = (numbers.setdefault((value.source, repeat), len(numbers) + 1) for repeat in range(len(texts) + 1))
    number = next(number for number in candidates if number not in texts)
    form = _FORMS[forms.get((key, number), 0) % len(_FORMS)]
    texts[number] = form.format(name=f"unknown{number:04}", address=f"255.254.{number // 256}.{number % 256}")
    return texts[number]
