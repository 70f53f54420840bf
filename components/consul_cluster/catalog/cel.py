"""The CEL expressions that the rules for pods and for Services share. Pure.

A policy has a variable for each annotation, and `registers` for whether the object asks for a registration.
"""

import json
from collections.abc import Iterator, Sequence

from consul_cluster.identity import PROJECT

PREFIX = f"{PROJECT}/"

Validation = dict[str, str]

# Control characters and spaces, except tabs, line breaks and the ordinary space.
_INVISIBLE = r"[^\P{Cc}\t\r\n]|[^\PZ ]"

# A YAML block (`|` or `>`) ends with a line break, which begins no second line.
_SECOND_LINE = r"\n[ \t]*\S"


def text_errors(names: Sequence[str], most_characters: int) -> Iterator[Validation]:
    """Yield the validations of the annotations' length and characters."""
    for name in names:
        yield annotation_rule(
            name,
            f"size(variables.{name}) <= {most_characters} && !variables.{name}.matches({json.dumps(_INVISIBLE)})",
            f"at most {most_characters} characters, and no invisible ones, such as a no-break space",
        )


def list_errors(most_pairs: int) -> Iterator[Validation]:
    """Yield the validations of the annotations `tags` and `meta`."""
    pairs = _items("meta")
    yield annotation_rule(
        "tags",
        "!['[', '- '].exists(list, variables.tags.trim().startsWith(list))",
        "tags between commas, without the brackets or dashes of a YAML list, such as v2, public; or one on each line",
    )
    pair = matches("item", "[a-zA-Z0-9_-]{1,128} *=.*")
    short = "size(bytes(item.split('=', 2)[1].trim())) <= 512"
    keys = f"{pairs}.map(item, item.split('=')[0].trim())"
    distinct = f"[{keys}].all(keys, keys.all(key, keys.exists_one(other, other == key)))"
    yield annotation_rule(
        "meta",
        f"size({pairs}) <= {most_pairs} && {pairs}.all(item, {pair} && {short} && !item.startsWith('consul-')) "
        f"&& {distinct}",
        f"at most {most_pairs} pairs between commas, such as version=2, team=shop; or one on each line. A key "
        "appears once, has letters, digits, _ and -, and does not begin with consul-. A value has at most 512 bytes",
    )


def unknown_annotations(known: Sequence[str], *written_by_policies: str) -> Validation:
    """Return the validation that each annotation with this project's prefix is one of the `known` keys."""
    ours = f"key.lowerAscii().startsWith('{PROJECT}') && !(key in {[*known, *written_by_policies]})"
    unknown = f"variables.annotations.filter(key, {ours})"
    message = f"'annotation ' + string({unknown}[0]) + ' is ignored; known: {', '.join(known)}'"
    return rule(f"size({unknown}) == 0", message)


def _items(name: str) -> str:
    """Return the expression for an annotation's lines or, if it has only one, its parts between commas."""
    return _trimmed(f"variables.{name}.split(variables.{name}.matches({json.dumps(_SECOND_LINE)}) ? '\\n' : ',')")


def plain_items(name: str) -> str:
    """Return the expression for an annotation's parts between commas and line breaks."""
    return split(f"variables.{name}")


def items_of(annotations: str, key: str) -> str:
    """Return the expression for the parts of one annotation in a map of them; no parts if it is missing."""
    return split(f"string({annotations}[?'{key}'].orValue(''))")


def split(text: str) -> str:
    """Return the expression for a text's parts between commas and line breaks."""
    return _trimmed(f"{text}.replace('\\n', ',').split(',')")


def _trimmed(parts: str) -> str:
    """Return the expression for a list with each string trimmed, and without empty strings."""
    return f"{parts}.map(part, part.trim()).filter(part, part != '')"


def matches(text: str, pattern: str) -> str:
    """Return the expression for whether a whole text matches a pattern."""
    return f"{text}.matches({json.dumps(f'^({pattern})$')})"


def annotation_rule(name: str, valid: str, allowed: str) -> Validation:
    """Return the validation of an annotation, whose message has its value and what is allowed."""
    return rule(f"!variables.registers || {valid}", refusal(PREFIX + name, f"variables.{name}", allowed))


def refusal(key: str, text: str, allowed: str) -> str:
    """Return the expression for the message that refuses an annotation. `text` is the expression for its value."""
    # Kubernetes drops a message that has a line break, or more than 5 KiB.
    value = f"(size({text}) > 200 ? '(a long text)' : strings.quote({text}))"
    return f"'annotation {key} = ' + {value} + ' cannot be used; allowed: {allowed}'"


def rule(valid: str, message: str) -> Validation:
    """Return a validation; both arguments are expressions."""
    return {"expression": valid, "messageExpression": message}
