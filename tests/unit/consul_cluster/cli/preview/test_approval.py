"""Two different changes never look alike, and two previews of one change do."""

import json
from collections.abc import Mapping
from typing import Any

import pulumi
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.cli.preview import events, formatting
from consul_cluster.cli.preview.properties import differences
from tests.support import graph

AUTONAMED = {"pulumi.com/autonamed": "true"}
UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9"
STATE = b'{"ciphertext": "v1:one"}'

Event = dict[str, Any]


def step(old: Any, new: Any, type_: str = "a:b:C", name: str = "any", **more: Any) -> Event:
    """Return the event for a resource of the component with these inputs. Without `old`, the resource is new."""
    urn = f"urn:pulumi:prod::consul-cluster::{COMPONENT_TYPE}${type_}::{name}"
    states = {"old": old and {"inputs": old}, "new": {"inputs": new}}
    operation = "create" if old is None else "update"
    return {"resourcePreEvent": {"metadata": {"op": operation, "urn": urn, "type": type_, **states, **more}}}


def preview(*steps: Event, sources: bytes = STATE) -> events.Preview:
    return events.read([step({}, {}, op="same"), *steps], sources)


def comment(*steps: Event, sources: bytes = STATE) -> str:
    return formatting.markdown("prod", preview(*steps, sources=sources), "", failed=False)


def printed(*steps: Event) -> str:
    """Return what a reviewer reads, without the fingerprint."""
    return formatting.text("prod", preview(*steps), "", failed=False)


def shown(event: Event) -> list[tuple[str, Any, Any]]:
    return [(found.path, found.removed, found.added) for found in differences(event["resourcePreEvent"]["metadata"])]


def entries(count: int, action: str, source: str = "web") -> dict[str, Any]:
    """Return config entries as the settings have them, and as the ACL Job's ConfigMap has them."""
    sources = [{"Description": "The team that owns this service reviews its callers", "Name": source, "Action": action}]
    listed = [{"Kind": "service-intentions", "Name": f"db-{number}", "Sources": sources} for number in range(count)]
    return {"configEntries": listed, "entries": "".join(f"{json.dumps(entry)}\n" for entry in listed)}


def test_a_changed_value_is_shown_by_its_path_and_in_full() -> None:
    old, new = entries(1, "deny"), entries(1, "allow")
    assert shown(step(old, new)) == [
        ("configEntries[0].Sources[0].Action", ['"deny"'], ['"allow"']),
        ("entries, line 1", [f"'{old['entries'].strip()}'"], [f"'{new['entries'].strip()}'"]),
    ]


def test_an_inserted_item_does_not_change_the_next_ones() -> None:
    assert shown(step({"list": ["b", "c"]}, {"list": ["a", "b", "c"]})) == [("list[0]", [], ['"a"'])]


def test_1500_changed_entries_hide_no_other_change() -> None:
    many = step(entries(1500, "deny"), entries(1500, "allow"), name="a")
    written = comment(many, step({"replicas": 3}, {"replicas": 5}, name="b"))
    assert len(written) <= formatting.MAX_COMMENT_CHARACTERS
    assert " more lines: the job's log has them\n~ update  C b\n      replicas\n" in written
    assert 'configEntries[1499].Sources[0].Action\n-       "deny"\n+       "allow"\n' in printed(many)


@pytest.mark.parametrize(
    ("old", "one", "other"),
    [
        (entries(1, "deny", "api"), entries(1, "deny", "web"), entries(1, "deny", "*")),
        ("web:1.0", "web:main-5d0639f5", "web:main-addf3444"),
        ("", "158931ec431b5f00", "bfa5fe8d5539208b"),
        ("", "34709dfe-ee41-4f37-a5b0-0a7d7821727c", "774e030d-7ea6-4409-b0b0-02e59b5d17a0"),
        ("no\nno\n", "yes\nno\n", "no\nyes\n"),
        ("a\n", "b\n", "b\r\n"),
        ("a\n", "b\n", "b"),
        ("a\n" * 50, "b\n" * 50, "b\n" * 49 + "c\n"),
        ({"a": 1, "b": 1}, {"a": 2, "b": 1}, {"a": 2, "b": True}),
        ({"a": 1}, {"a": 2}, {"a": 2, "b": None}),
        ({"a": 1}, {"a": 2, "__b": 1}, {"a": 2, "__b": 2}),
        ({}, {"a b": {"c d": 1}}, {'a b"]["c d': 1}),
    ],
    ids=lambda value: repr(value)[:20],
)
def test_different_changes_look_different(old: Any, one: Any, other: Any) -> None:
    first, second = (step({"input": old}, {"input": new}) for new in (one, other))
    assert printed(first) != printed(second)
    assert formatting.deviations(comment(first), comment(second))


_TEXTS = st.text('ab \n\r\u200b"\\.[]`', max_size=4)
_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(0, 1) | _TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(_TEXTS, inner, max_size=3),
    max_leaves=6,
)


@settings(derandomize=True, max_examples=200)
@given(_VALUES, _VALUES, _VALUES)
def test_only_equal_changes_look_alike(old: Any, one: Any, other: Any) -> None:
    first, second = (printed(step({"input": old}, {"input": new})) for new in (one, other))
    assert (first == second) == (json.dumps(one, sort_keys=True) == json.dumps(other, sort_keys=True))
    assert first.replace("\n", "").isprintable()


@settings(derandomize=True)
@given(st.text('a."[] ', min_size=1, max_size=6))
def test_the_engines_path_finds_the_value_of_any_key(key: str) -> None:
    path = 'data["' + key.replace('"', '\\"') + '"]'
    event = step({"data": {key: 1}}, {"data": {key: 2}}, detailedDiff={path: {"inputDiff": True}})
    assert shown(event) == [(path, ["1"], ["2"])]


def test_a_value_in_an_unknown_map_is_not_shown_as_removed() -> None:
    event = step({"data": {"a": 1}}, {"data": UNKNOWN}, detailedDiff={"data.a": {"inputDiff": True}})
    assert shown(event) == [("data.a", ["1"], ["(known after the update)"])]


def test_a_value_in_a_pulumi_secret_is_shown_as_a_secret() -> None:
    data = {"data": {"4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270", "ciphertext": "[secret]"}}
    event = step(data, data, detailedDiff={"data.a": {"inputDiff": True}})
    assert shown(event) == [("data.a", ['"[secret]"'], ['"[secret]"'])]


def test_a_new_resource_shows_its_values() -> None:
    assert '+ create  C any\n      spec\n+       {"type": "NodePort"}\n' in printed(
        step(None, {"spec": {"type": "NodePort"}})
    )


def test_a_new_stack_says_that_its_values_are_left_out() -> None:
    first, second = (
        formatting.markdown(
            "prod", events.read([step(None, {"size": size}), step(None, {}, name="b")]), "", failed=False
        )
        for size in (1, 2)
    )
    assert "\n+ create  C any, b\n  The values of a new stack are left out" in first
    assert formatting.deviations(first, second)


def test_a_providers_new_configuration_is_shown_without_its_kubeconfig() -> None:
    old, new = ({"context": name, "kubeconfig": f"client-key-data: {name}"} for name in ("dev", "prod"))
    assert printed(step(old, new, "pulumi:providers:kubernetes")).splitlines()[2:9] == [
        "~ update  kubernetes any",
        *("      context", '-       "dev"', '+       "prod"'),
        *("      kubeconfig", '-       "[secret]"', '+       "[secret]"'),
    ]


def test_a_secret_shows_its_changed_keys_and_its_metadata() -> None:
    applied = "kubectl.kubernetes.io/last-applied-configuration"
    old, new = (
        {"data": {"a": "same", "b": word}, "metadata": {"annotations": {applied: word}}, "type": type_}
        for word, type_ in (("old", "Opaque"), ("new", "tls"))
    )
    assert shown(step(old, new, "kubernetes:core/v1:Secret")) == [
        ("data.b", ['"[secret]"'], ['"[secret]"']),
        (f'metadata.annotations["{applied}"]', ['"[secret]"'], ['"[secret]"']),
        ("type", ['"Opaque"'], ['"tls"']),
    ]


def test_the_approval_sees_what_the_comment_has_cut() -> None:
    old, one, other = entries(1500, "deny"), entries(1500, "allow"), entries(1500, "allow")
    other["entries"] = other["entries"].replace("db-1499", "db-1500")
    found = formatting.deviations(comment(step(old, one), sources=b""), comment(step(old, other), sources=b""))
    assert [line.partition(":")[0] for line in found[3:] if line[0] != " "] == [
        "-Fingerprint of all changes",
        "+Fingerprint of all changes",
    ]


def test_the_approval_sees_secrets_but_no_hash_allows_guessing_them() -> None:
    one, other = (step({"password": "old"}, {"password": word}) for word in ("hunter2", "hunter3"))
    assert comment(one) != comment(other)
    # Pulumi's secrets come from the state or the settings file.
    assert comment(one) != comment(one, sources=b'{"ciphertext": "v1:other"}')
    assert comment(one, sources=b"") == comment(other, sources=b"")


def test_the_hash_of_a_setting_is_not_shown() -> None:
    """The setting may contain a weak password."""
    old, new = ({"input": {"serverSettings": {"extraEnvironment": digit * 16}}} for digit in "12")
    assert shown(step(old, new, "pulumi:index:Stash")) == [
        ("input.serverSettings.extraEnvironment", ['"[hash]"'], ['"[hash]"'])
    ]


@pytest.mark.parametrize(
    ("old", "new", "same"),
    [("consul-22f44aee", "consul-addf3444", True), ("consul-5d0639f5", "consul-addf3444", False)],
    ids=["another generated name", "updated in between"],
)
def test_only_new_generated_names_do_not_count(old: str, new: str, same: bool) -> None:
    def replaced(*names: str) -> str:
        inputs = ({"metadata": {"name": name, "annotations": AUTONAMED}} for name in names)
        return comment(step(*inputs, op="replace"), step(*({"volume": name} for name in names), name="user"))

    approved = replaced("consul-22f44aee", "consul-5d0639f5")
    assert '-       "consul-22f44aee"\n+       "consul-????????"\n' in approved
    assert (formatting.deviations(approved, replaced(old, new)) == []) == same


def test_two_previews_of_all_features_are_equal(monkeypatch: pytest.MonkeyPatch) -> None:
    """A value that differs in each preview, such as a new hash of generated names, would refuse every approval."""

    def created(suffix: str) -> str:
        steps: list[Event] = []

        class Naming(graph.Recorder):
            def new_resource(self, args: pulumi.runtime.MockResourceArgs) -> tuple[str | None, dict[Any, Any]]:
                inputs: dict[str, Any] = args.inputs
                if args.typ.startswith("kubernetes:"):
                    metadata: Mapping[str, Any] = inputs["metadata"]
                    if "name" not in metadata:
                        inputs["metadata"] = {**metadata, "name": f"{args.name}-{suffix}", "annotations": AUTONAMED}
                steps.append(step(None, json.loads(json.dumps(inputs, default=str)), args.typ, args.name))
                name, outputs = super().new_resource(args)
                if args.typ.startswith("kubernetes:"):
                    outputs["metadata"] |= {"uid": suffix * 4}
                return name, outputs

        with monkeypatch.context() as patch:
            patch.setattr(graph, "Recorder", Naming)
            # The state only bypasses the cache of declarations.
            graph.declare(graph.development(**graph.EVERYTHING), {suffix: {"type": "a:b:C", "outputs": {}}})
        return printed(*steps) + comment(*steps)

    approved = created("5d0639f5")
    assert "consul-preflight-????????" in approved
    assert formatting.deviations(approved, created("addf3444")) == []


@settings(derandomize=True)
@given(st.lists(st.sampled_from(["`", "```", "\n", "\r", " ", "<b>", "**", "[a](b)", "@all", "::"])).map("".join))
@example("`" * 30000)
def test_users_text_stays_text(text: str) -> None:
    def structure(word: str) -> list[str]:
        replaced = step({word: "old\n"}, {word: f"{word}\n"}, name=f"x{word}"[:200], op="replace")
        warning = {"diagnosticEvent": {"severity": "warning", "message": word}}
        tokens = MarkdownIt().parse(comment(replaced, warning))
        parts = [part for token in tokens for part in token.children or [token]]
        return [part.type if part.type in ("fence", "code_inline") else part.content for part in parts]

    assert structure(text) == structure("plain")
