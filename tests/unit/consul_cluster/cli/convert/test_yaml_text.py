"""Reading YAML as Kubernetes does, and changing only the lines that must change."""

from contextlib import suppress
from typing import Any

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from consul_cluster.cli.convert.yaml_text import comments, dump, load, rewritten

KEYS = st.sampled_from(["a", "b", "c/d", "on", "80"])
SCALARS = st.sampled_from(
    [None, True, 7, 1.5, "", "no", "0777", "1e3", "22:22", "2027-01-01", "a # b", "a\n# b\n", "ß"]
)
VALUES = st.recursive(
    SCALARS, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=3), max_leaves=5
)
TREES = st.dictionaries(KEYS, VALUES, min_size=1, max_size=3)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        *(("on", True), ("no", False), ("0777", 0o777), ("1.5", 1.5), ("2027-01-01", "2027-01-01")),
        *(("y", True), ("N", False), ("1e3", 1000), ("08", 8), ("0o17", 15), ("0X1F", 31), ("-.5", -0.5)),
        *(("1e999", "1e999"), ("1.2.3", "1.2.3"), ("0x", "0x"), ("{on: 1}", {"true": 1})),
        *(("22:22", "22:22"), ("1:30.5", "1:30.5"), ("{b: 1, b: 2}", {"b": 2}), ("{<<: {b: 1}}", {"b": 1})),
    ],
)
def test_a_value_is_read_as_kubernetes_reads_it(text: str, value: Any) -> None:
    assert load(f"a: {text}") == {"a": value}


@pytest.mark.parametrize("text", ["y", "on", "08", "1e3", "0o17", "0O17", "0X1F", "0B1"])
def test_a_string_that_kubernetes_would_read_as_another_type_is_quoted(text: str) -> None:
    assert dump({"a": text}) in (f'a: "{text}"\n', f"a: '{text}'\n")


@pytest.mark.parametrize(
    "rest",
    [
        "labels: { app: web }\n",
        "ports: [{port: 80}]\n",
        "args: [a,\n       b]\n",
        "args:\n- a\nenv:\n    - b\n",
        "a:\n  b: 1\nc:\n    d: 2\n",
        "a: null\nb: ~\nc: True\n",
    ],
)
def test_the_layout_of_other_keys_stays(rest: str) -> None:
    assert rewritten(f"name: old\n{rest}", load(f"name: new\n{rest}")) == f"name: new\n{rest}"


@pytest.mark.parametrize("word", ["y", "n", "1e3", "08", "0o17"])
def test_a_rewritten_value_keeps_its_type(word: str) -> None:
    text = f"{{plain: {word}, quoted: '{word}', name: old}}"
    result = rewritten(text, load(text) | {"name": "new"})
    assert f'quoted: "{word}"' in result
    assert not isinstance(yaml.safe_load(result)["plain"], str)


@settings(max_examples=300, derandomize=True, database=None, deadline=None)
@given(st.text("0189_.eExXoObB+-:yn", min_size=1, max_size=6), st.booleans())
def test_a_word_is_the_same_after_it_is_written(word: str, indents_lists: bool) -> None:
    assert load(dump({"a": word}, indents_lists=indents_lists)) == {"a": word}
    with suppress(yaml.YAMLError):
        value = load(f"a: {word}")
        assert load(dump(value, indents_lists=indents_lists)) == value


def test_the_comments_around_a_replaced_key_stay_in_place() -> None:
    text = "annotations:\n  # above\n  old: a # beside\n\n# next\nspec: {}\n"
    assert rewritten(text, {"annotations": {"new": "a"}, "spec": {}}) == text.replace("old", "new")


@settings(max_examples=100, derandomize=True, database=None, deadline=None)
@given(TREES, TREES, st.data())
def test_a_rewritten_document_has_the_new_value_and_every_comment(old: Any, new: Any, data: st.DataObject) -> None:
    lines = dump(old).splitlines()
    assert load(dump(old)) == old
    for number, index in enumerate(data.draw(st.lists(st.integers(0, len(lines) - 1), unique=True))):
        lines[index] += f" # comment {number}"
    text = "\n".join(lines) + "\n"
    result = rewritten(text, new)
    assert load(result) == new
    assert sorted(comments(result).values()) == sorted(comments(text).values())
