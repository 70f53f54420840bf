"""What an entry of the setting `accessTokens` may do, and who may log in for it. Pure."""

import re
from typing import Annotated, Literal, Self, cast, get_args

from pydantic import PlainValidator, model_validator

from consul_cluster.settings.kubernetes_syntax import LABEL, LABEL_ALLOWED
from consul_cluster.settings.problems import NOT_SHOWN, Refusal
from consul_cluster.settings.validation_errors import as_path
from consul_cluster.settings.value_types import SettingsModel, Word, distinct, matching

Level = Literal["read", "write", "deny"]

# These would end a string of Consul's rules, or begin an interpolation in it.
_NOT_IN_PREFIX = re.compile(r'["\\]|\$\{')

ACCESS_ALLOWED = (
    "a map from names (lower-case letters, digits and -, at most 63) to {keys, services, nodes, sessions, agent, "
    "queries, logins}. Each of the first six is read, write or deny, or a map from prefixes to these, such as "
    '{"vault/": write}. logins is a list of NAMESPACE/SERVICEACCOUNT, each namespace in '
    "clientNamespaces. Empty if aclEnabled is false"
)


def _level(value: object, path: str = "") -> str:
    """Return a level. Raises Refusal for any other value."""
    if isinstance(value, str) and (word := value.strip().lower()) in get_args(Level):
        return word
    allowed = "read, write or deny" if path else "read, write or deny, or a map from prefixes to these"
    raise Refusal(allowed=allowed, path=path, value=NOT_SHOWN if value is None else value)


def _prefix(text: object) -> str:
    """Return a prefix as Consul compares it: a key in Consul does not begin with a slash. Raises Refusal."""
    path = as_path(str(text))
    if not isinstance(text, str) or not text.isprintable() or _NOT_IN_PREFIX.search(text):
        raise Refusal('a prefix is text without line breaks, ", \\ and ${', path=path, value=NOT_SHOWN)
    prefix = text.strip().lstrip("/")
    if "*" in prefix:
        reason = f'a prefix has no wildcard: write "{prefix.partition("*")[0]}" for all names that begin with it'
        raise Refusal(reason, path=path, value=NOT_SHOWN)
    if text and not prefix:
        raise Refusal('it would cover all names: write "" if you mean that', path=path, value=NOT_SHOWN)
    return prefix


def _rule(value: object) -> str | dict[str, str]:
    """Return a level for all names, or levels by prefix. Raises Refusal."""
    if not isinstance(value, dict):
        return _level(value)
    rule: dict[str, str] = {}
    for written, level in cast("dict[object, object]", value).items():
        prefix, path = _prefix(written), as_path(str(written))
        if prefix in rule:
            raise Refusal(f'the prefix "{prefix}" is there twice', path=path, value=NOT_SHOWN)
        rule[prefix] = _level(level, path)
    return rule


# Pydantic's own validation of a union would report each alternative.
Rule = Annotated[Level | dict[str, Level], PlainValidator(_rule, json_schema_input_type=Level | dict[str, Level])]
Account = Annotated[Word, matching(f"{LABEL}/{LABEL}", f"NAMESPACE/SERVICEACCOUNT, each of {LABEL_ALLOWED}")]


class AccessToken(SettingsModel):
    """What a token may do, for all names or by prefix, and the ServiceAccounts that may log in for such a token."""

    keys: Rule = {}
    services: Rule = {}
    nodes: Rule = {}
    sessions: Rule = {}
    agent: Rule = {}
    queries: Rule = {}
    logins: Annotated[tuple[Account, ...], distinct()] = ()

    @property
    def rules(self) -> list[tuple[str, str, str]]:
        """Return Consul's name of the resource, the prefix and the level of each rule.

        https://developer.hashicorp.com/consul/docs/reference/acl/rule
        """
        resources = {
            "key": self.keys,
            "service": self.services,
            "node": self.nodes,
            "session": self.sessions,
            "agent": self.agent,
            "query": self.queries,
        }
        return [
            (resource, prefix, level)
            for resource, rule in resources.items()
            for prefix, level in (sorted(rule.items()) if isinstance(rule, dict) else [("", rule)])
        ]

    @model_validator(mode="after")
    def _allows_something(self) -> Self:
        if all(level == "deny" for _, _, level in self.rules):
            raise Refusal("it allows nothing: add a rule, such as services: read", value=NOT_SHOWN)
        return self
