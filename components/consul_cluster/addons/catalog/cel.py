"""The parts of an admission policy, and the CEL that the rules for pods and for Services share. Pure.

A policy has a variable for each annotation, and `registers` for whether the object asks for a registration.
"""

import json
from collections.abc import Iterator, Sequence
from textwrap import dedent
from typing import Any, cast

from consul_cluster.addons.syncs.program.annotations import META_KEY, MOST_VALUE_BYTES, PREFIX, SECOND_LINE
from consul_cluster.addons.syncs.program.name_owners import Owners
from consul_cluster.basics.identity import PROJECT

OWN_ANNOTATIONS = "object.metadata.?annotations.orValue({})"
"""The expression for the annotations of an object itself, not those of its pod template."""

Part = dict[str, str]
"""A variable or a validation, in the form of Kubernetes' API. It may use the variables before it."""

# Control characters and spaces, except tabs, line breaks and the ordinary space.
_INVISIBLE = r"[^\P{Cc}\t\r\n]|[^\PZ ]"

_LINE_CHARACTERS = 100


def variable(name: str, expression: str) -> Part:
    """Return a named expression."""
    return {"name": name, "expression": dedent(expression).strip()}


def constant(name: str, value: Any) -> Part:
    """Return a variable that holds a JSON value, and no logic."""
    return {"name": name, "expression": _literal(value)}


def rule(valid: str, message: str) -> Part:
    """Return a validation; both arguments are expressions."""
    return {"expression": dedent(valid).strip(), "messageExpression": message}


def annotation_rule(name: str, valid: str, allowed: str) -> Part:
    """Return the validation of an annotation, whose message has its value and what is allowed."""
    message = refusal(PREFIX + name, f"variables.{name}", allowed)
    return rule(f"!variables.registers ||\n{dedent(valid).strip()}", message)


def refusal(key: str, text: str, allowed: str) -> str:
    """Return the expression for the message that refuses an annotation. `text` is the expression for its value."""
    # Kubernetes drops a message that has a line break, or more than 5 KiB.
    value = f"(size({text}) > 200 ? '(a long text)' : strings.quote({text}))"
    return f"'annotation {key} = ' + {value} + ' cannot be used; allowed: {allowed}'"


def annotation(name: str, key: str) -> Part:
    """Return the variable with the value of an annotation, which is empty if the annotation is missing."""
    return variable(name, f"string(variables.annotations[?'{key}'].orValue(''))")


def items(name: str, text: str) -> Part:
    """Return the variable with a text's parts between commas and line breaks."""
    return variable(name, f"{text}.replace('\\n', ',').split(',').map(part, part.trim()).filter(part, part != '')")


def matches(text: str, pattern: str) -> str:
    """Return the expression for whether a whole text matches a pattern."""
    return f"{text}.matches(r'^({pattern})$')"


def distinct(values: str) -> str:
    """Return the expression for whether a list has each value once."""
    return f"{values}.all(each, {values}.exists_one(other, other == each))"


def owner_constants(owners: Owners) -> Iterator[Part]:
    """Yield the variables that `may_use` needs."""
    yield constant("reservedNames", [*owners])
    yield constant("logins", [f"{namespace}/{name}" for name, namespaces in owners.items() for namespace in namespaces])


def may_use(name: str) -> str:
    """Return the expression for whether the request's namespace may use the name of a service."""
    return f"!({name} in variables.reservedNames)\n|| request.namespace + '/' + {name} in variables.logins"


def text_errors(names: Sequence[str], most_characters: int) -> Iterator[Part]:
    """Yield the validations of the annotations' length and characters."""
    for name in names:
        yield annotation_rule(
            name,
            f"size(variables.{name}) <= {most_characters} && !variables.{name}.matches(r'{_INVISIBLE}')",
            f"at most {most_characters} characters, and no invisible ones, such as a no-break space",
        )


def list_errors(most_pairs: int) -> Iterator[Part]:
    """Yield the validations of the annotations `tags` and `meta`."""
    yield annotation_rule(
        "tags",
        "!['[', '- '].exists(list, variables.tags.trim().startsWith(list))",
        "tags between commas, without the brackets or dashes of a YAML list, such as v2, public; or one on each line",
    )
    yield variable(
        "metaPairs",
        rf"""
        // The lines or, if there is only one, its parts between commas.
        variables.meta.split(variables.meta.matches(r'{SECOND_LINE}') ? '\n' : ',')
          .map(part, part.trim()).filter(part, part != '')
        """,
    )
    yield variable("metaKeys", "variables.metaPairs.map(pair, pair.split('=')[0].trim())")
    yield annotation_rule(
        "meta",
        f"""
        size(variables.metaPairs) <= {most_pairs}
        && variables.metaPairs.all(pair, {matches("pair", META_KEY + " *=.*")}
          && size(bytes(pair.split('=', 2)[1].trim())) <= {MOST_VALUE_BYTES} && !pair.startsWith('consul-'))
        && {distinct("variables.metaKeys")}
        """,
        f"at most {most_pairs} pairs between commas, such as version=2, team=shop; or one on each line. A key "
        "appears once, has letters, digits, _ and -, and does not begin with consul-. A value has at most "
        f"{MOST_VALUE_BYTES} bytes",
    )


def unknown_annotations(known: Sequence[str], *written_by_policies: str) -> Iterator[Part]:
    """Yield the validation that each annotation with this project's prefix is one of the `known` keys."""
    yield constant("validKeys", [*known, *written_by_policies])
    yield variable(
        "unknownKeys",
        f"variables.annotations.filter(key, key.lowerAscii().startsWith('{PROJECT}') && !(key in variables.validKeys))",
    )
    yield rule(
        "size(variables.unknownKeys) == 0",
        f"'annotation ' + string(variables.unknownKeys[0]) + ' is ignored; known: {', '.join(known)}'",
    )


def _literal(value: Any, indent: str = "") -> str:
    """Return a JSON value as an expression. Without `dyn`, all values of a map would need the same type."""
    inner = f"{indent}  "
    if isinstance(value, dict):
        pairs = cast("dict[str, Any]", value).items()
        (start, end), parts = "{}", [f"{json.dumps(key)}: dyn({_literal(item, inner)})" for key, item in pairs]
    elif isinstance(value, list):
        (start, end), parts = "[]", [_literal(item, inner) for item in cast("list[Any]", value)]
    elif isinstance(value, str) and value.endswith("\n") and "'''" not in value and "\r" not in value:
        # A program keeps its lines.
        return f"r'''{value}'''"
    else:
        return json.dumps(value)
    if len(line := ", ".join(parts)) <= _LINE_CHARACTERS:
        return start + line + end
    return f"{start}\n{inner}" + f",\n{inner}".join(parts) + f"\n{indent}{end}"
