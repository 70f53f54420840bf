"""The expressions of the admission policies stay readable. tests/gate/admission tests what they do."""

import re
from collections.abc import Iterator
from typing import Any, cast

import pytest

from tests.support.graph import declare, development

MOST_CHARACTERS = 600

# What a literal consists of: raw strings, strings, numbers, booleans, `dyn`, and the punctuation of lists and maps.
_LITERAL = re.compile(r"""r'''.*?'''|"(?:[^"\\]|\\.)*"|\d+|true|false|dyn|[\s()\[\]{}:,]""", re.DOTALL)


def expressions(value: Any) -> Iterator[str]:
    """Yield each expression in the inputs of a policy."""
    if isinstance(value, list):
        for each in cast("list[Any]", value):
            yield from expressions(each)
    elif isinstance(value, dict):
        for key, each in cast("dict[str, Any]", value).items():
            yield from [each] if key in ("expression", "messageExpression") else expressions(each)


@pytest.mark.parametrize("kind", ["MutatingAdmissionPolicy", "ValidatingAdmissionPolicy"])
def test_an_expression_is_short_or_has_no_logic(kind: str) -> None:
    settings = development(
        client_namespaces=["shop"],
        mesh_namespaces=["shop"],
        register_pods=True,
        register_services=True,
        external_services={f"{'s' * 60}{number}": ["192.0.2.1:443"] for number in range(10)},
    )
    logic = [each for each in expressions(declare(settings).of_kind(kind)) if _LITERAL.sub("", each)]
    assert logic
    assert [each for each in logic if len(each) > MOST_CHARACTERS] == []
