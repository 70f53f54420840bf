"""Settings from a stack's configuration, whose values are text, or from a Python program; errors by key."""

import json
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Self, cast

from pydantic import PrivateAttr, TypeAdapter, ValidationError, field_validator

from consul_cluster.basics.identity import PROJECT
from consul_cluster.settings.generations import KEY_SETTINGS
from consul_cluster.settings.origin import Origin
from consul_cluster.settings.problems import HIDDEN, NOT_SHOWN, Problem, Refusal, SettingsError
from consul_cluster.settings.setting import Entry, Setting
from consul_cluster.settings.unknown_keys import belongs_to_project, unknown_key
from consul_cluster.settings.validation_errors import QUOTES, as_path, problems_of, without_secrets
from consul_cluster.settings.value_types import SettingsModel
from consul_cluster.settings.written_forms import Unquoted, is_changed_date

_ANY = TypeAdapter(Any)
_JSON = TypeAdapter(tuple[Any])

# People type no longer lists and maps into a single text.
_MOST_YAML = 2000

_BLANK = object()
"""The value of a key that has none."""

# Kubernetes' limit for a ConfigMap, which has serverConfig and clientConfig as indented JSON, is 1 MiB.
_MOST_KIB = 300


class ParsedSettings(SettingsModel):
    """Settings that are parsed from a stack's configuration; the fields of a subclass are the settings."""

    _origin: Origin = PrivateAttr(Origin())

    if not TYPE_CHECKING:  # Type checkers know the arguments from the fields.

        def __init__(self, **values: Any) -> None:
            """Create settings from plain values. Raises SettingsError."""
            keys = self._keys()
            given = {keys.get(name, name): value for name, value in values.items()}
            problems = [self._unknown_key(key, "") for key in given if key not in keys.values()]
            wrong = {problem.key for problem in problems}
            try:
                super().__init__(**{key: value for key, value in given.items() if key not in wrong})
            except ValidationError as error:
                problems += [problem for problem in problems_of(error, self.entries()) if problem.key not in wrong]
            if problems:
                raise SettingsError(problems, in_python=True)

    @field_validator("*", mode="after")
    @classmethod
    def _fits_object(cls, value: Any) -> Any:
        """Return a setting's value. Raises Refusal if Kubernetes would not store the objects that have it."""
        if (size := len(_ANY.dump_json(value, indent=2)) // 1024) > _MOST_KIB:
            raise Refusal(f"it has {size} KiB; at most {_MOST_KIB} KiB", value=NOT_SHOWN)
        return value

    @classmethod
    def entries(cls) -> list[Entry]:
        """Return the documentation of each setting, in the order of the fields."""
        return [
            Entry(name, field.alias or name, setting, field.is_required(), field.default)
            for name, field in cls.model_fields.items()
            for setting in field.metadata
            if isinstance(setting, Setting)
        ]

    @classmethod
    def _keys(cls) -> dict[str, str]:
        """Return the key of each setting by the name of its field."""
        return {name: field.alias or name for name, field in cls.model_fields.items()}

    @classmethod
    def _unknown_key(cls, key: str, value: str) -> Problem:
        """Return the problem with a key that is no setting."""
        return unknown_key(key, value, [entry.key for entry in cls.entries()])

    @property
    def secrets(self) -> dict[str, Any]:
        """Return the settings that are secrets, always or by their origin: JSON values, by key."""
        values = self.model_dump(mode="json", by_alias=True)
        always = {entry.key for entry in self.entries() if entry.setting.secret and values[entry.key]}
        public = {entry.key for entry in self.entries() if entry.setting.secret is False}
        return {key: values[key] for key in sorted({*self._origin.secret_keys, *always} - public)}

    @property
    def origin(self) -> Origin:
        """Return where the settings come from."""
        return self._origin

    def in_camel_case(self) -> Self:
        """Return a copy whose messages name the settings by their keys, for a program in another language."""
        settings = self.model_copy()
        settings._origin = replace(self._origin, python_keys=())
        return settings

    def with_values(self, values: Mapping[str, Any], secret_keys: Collection[str] = ()) -> Self:
        """Return a copy with other JSON values, by key, which are not checked against the rest. Some may be secrets."""
        update = {
            name: TypeAdapter[Any](field.annotation or Any).validate_python(values[field.alias])
            for name, field in type(self).model_fields.items()
            if field.alias and field.alias in values
        }
        settings = self.model_copy(update=update)
        settings._origin = replace(self._origin, secret_keys={*self._origin.secret_keys, *values.keys() & secret_keys})
        return settings

    @classmethod
    def default_values(cls) -> dict[str, Any]:
        """Return the JSON values of the settings that the state leaves out if they have their default.

        To change one of these defaults, first make `blank_if_unset` true for it.
        """
        fixed = (entry for entry in cls.entries() if not entry.blank_if_unset)
        return {entry.key: _ANY.dump_python(entry.default, mode="json", by_alias=True) for entry in fixed}

    def unread_keys(self, config: Mapping[str, str], project: str) -> list[str]:
        """Return the keys for repairs and rotations that a project's stack sets, and that have no effect."""
        values = self.model_dump(mode="json", by_alias=True)
        return [
            key
            for entry in self.entries()
            for prefix in sorted({self._origin.config_name or PROJECT, project})
            if entry.key in ("allowDegraded", *KEY_SETTINGS) and (key := f"{prefix}:{entry.key}") in config
            if _decoded(config[key], entry) not in (_BLANK, entry.default_value(), values[entry.key])
        ]

    def problem(self, name: str, value: Any, reason: str = "", path: str = "", *, allowed: bool = False) -> Problem:
        """Return the problem that a field cannot have a value. The value of a secret is hidden.

        A `reason` says what to do, so the problem lists the setting's allowed values only if `allowed` is true.
        """
        (entry,) = (entry for entry in self.entries() if entry.name == name)
        listed = entry.setting.allowed if allowed or not reason else ""
        return self._public(Problem(entry.key, value, listed, reason, path))

    def doubtful(self) -> Iterator[Problem]:
        """Yield the values that may not be what somebody wrote: without a value, or changed by YAML.

        A running cluster may keep them.
        """
        for entry in self.entries():
            if entry.key in self._origin.blank_keys:
                reason = "the key has no value, so a running cluster has the default: write one, or remove the key"
                yield Problem(entry.key, "", "", reason)
            for path, text in _unquoted(getattr(self, entry.name)):
                value = str(text) if is_changed_date(text) else json.loads(text)
                # The reason says nothing about the value, so it stays for a secret too.
                yield self._public(Problem(entry.key, value, "", "", path))._replace(reason=QUOTES)

    def _public(self, problem: Problem) -> Problem:
        """Return a problem without the values of secrets."""
        return without_secrets(problem, self._origin.secret_keys, self.entries())

    @classmethod
    def of_stack(
        cls,
        config: Mapping[str, str],
        secret_keys: Collection[str],
        project: str = PROJECT,
        arguments: Mapping[str, Any] | None = None,
    ) -> Self:
        """Return the settings in a stack's configuration, whose keys begin with `project`, and `arguments` on top.

        Another name than the original one also reads a key with the original name, unless its own key has another
        value than the default.

        Raises SettingsError, also for a key with another prefix that was probably meant as a setting.
        """
        entries = {entry.key: entry for entry in cls.entries()}
        meant = (key for key in config if belongs_to_project(key, project, entries))
        keys = {key.removeprefix(f"{project}:"): key for key in meant}
        inherited: list[str] = []
        for name, entry in entries.items():
            original, own = keys.pop(f"{PROJECT}:{name}", None), config.get(f"{project}:{name}")
            if original and (own is None or _is_default(own, entry)):
                keys[name] = original
                inherited.append(name)
        try:
            values = {name: config[key] for name, key in keys.items()}
            settings = cls.parse(values, {name for name, key in keys.items() if key in secret_keys}, arguments)
        except SettingsError as error:
            in_python = cls._python_keys(arguments or {})
            own = {*inherited, *in_python}
            problems = [each if each.key in own else each.in_project(project) for each in error.problems]
            raise SettingsError(problems, in_python=in_python) from None
        settings._origin = replace(settings._origin, inherited_keys=tuple(inherited), config_name=project)
        return settings

    @classmethod
    def _python_keys(cls, arguments: Collection[str]) -> set[str]:
        keys = cls._keys()
        return {keys.get(name, name) for name in arguments}

    @classmethod
    def parse(
        cls,
        config: Mapping[str, str],
        secret_keys: Collection[str] | None = None,
        arguments: Mapping[str, Any] | None = None,
    ) -> Self:
        """Return the settings in a stack's configuration: keys are camelCase, and Pulumi passes every value as text.

        `secret_keys` are the keys of the values that are secrets: no error contains one. It is None if the caller does
        not know which values are secrets. `arguments` are those of the constructor, and take precedence.

        Raises SettingsError, which names every key whose value cannot be used, or must be a secret and is not.
        """
        entries = {entry.key: entry for entry in cls.entries()}
        arguments = {name: value for name, value in (arguments or {}).items() if value is not None}
        in_python = cls._python_keys(arguments)
        values = {key: _decoded(config[key], entries[key]) for key in entries if key in config and key not in in_python}
        given = {key: value for key, value in values.items() if value is not _BLANK}
        problems = [cls._unknown_key(key, text) for key, text in config.items() if key not in entries]
        if secret_keys is not None:
            reason = "it is stored in plain text; use pulumi config set --secret"
            problems += [
                Problem(key, HIDDEN, entry.setting.allowed, reason)
                for key, entry in entries.items()
                if entry.setting.secret and given.get(key) and key not in secret_keys
            ]
        secrets = frozenset(secret_keys or ()) - in_python
        try:
            settings = cls(**given, **arguments)
        except SettingsError as error:
            known = {problem.key for problem in problems}
            others = [problem for problem in error.problems if problem.key not in known]
            problems += [without_secrets(problem, secrets, entries.values()) for problem in others]
            raise SettingsError(problems) from None
        if problems:
            raise SettingsError(problems)
        settings._origin = replace(
            settings._origin,
            secret_keys=secrets.union(settings._origin.secret_keys),
            # An empty list or map is what the key without a value stands for.
            blank_keys={key for key in values.keys() - given.keys() if isinstance(entries[key].default, int)},
            python_keys=in_python,
        )
        return settings


def _decoded(text: str, entry: Entry) -> Any:
    """Return the value of a string setting as it is, and another one decoded from JSON.

    `pulumi config set` stores `[a, b]` as text, and so does YAML after `|`. Other text stays unchanged, and validation
    reports it.
    """
    if entry.is_string:
        return (text or _BLANK) if entry.blank_if_unset else text
    # As in YAML, with all entries of a list commented out.
    if not text.strip():
        return _BLANK
    try:
        # In a tuple, because the whole configuration nests the value one level deeper.
        (value,) = _JSON.validate_json(f"[{text}]")
    except ValueError:
        return _from_yaml(text)
    # The constructor would take None for the default.
    return text if value is None else value


def _is_default(text: str, entry: Entry) -> bool:
    """Return whether a value is the default in Pulumi.yaml."""
    return _decoded(text, entry) == (_BLANK if entry.blank_if_unset else entry.default_value())


def _from_yaml(text: str) -> Any:
    """Return the lists and maps in YAML, with texts for all other values; or the text itself."""
    # Few stacks need it, and the import takes time.
    import yaml

    # The parser is slow, and an anchor could make a value endless.
    if len(text) > _MOST_YAML or "&" in text:
        return text
    try:
        return yaml.load(text, yaml.BaseLoader)  # noqa: S506 - the loader creates only texts, lists and maps
    except (yaml.YAMLError, RecursionError, ValueError):
        return text


def _unquoted(value: object, path: str = "") -> Iterator[tuple[str, Unquoted]]:
    """Yield each text that had no quotes, with its place in a setting's value."""
    if isinstance(value, Unquoted):
        yield path, value
    elif isinstance(value, SettingsModel):
        for name, field in type(value).model_fields.items():
            yield from _unquoted(getattr(value, name), path + as_path(field.alias or name))
    elif isinstance(value, dict):
        for key, each in cast("dict[str, object]", value).items():
            yield from _unquoted(each, path + as_path(key))
    elif isinstance(value, tuple):
        for index, each in enumerate(cast("tuple[object, ...]", value)):
            yield from _unquoted(each, path + as_path(index))
