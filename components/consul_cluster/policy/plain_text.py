"""Policy no-plain-text-secrets: Pulumi encrypts every secret, and Kubernetes stores it in a Secret."""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from .clusters import clusters
from .pods import Container, containers, creates_pods
from .resources import Resource, Violation
from .values import UNKNOWN, Leaf, Secret, last_key, leaves, mapping, sequence

_UUID = r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
_KEY = r"[A-Za-z0-9+/]{43}="
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----")
_PUBLIC = re.compile(r"-----BEGIN (CERTIFICATE|PUBLIC KEY)-----")

# Names of secret settings, environment variables, ConfigMap keys and options, recognised by the last word. The word
# `key` alone is not enough: there are sort keys, routing keys, and keys of Consul's key-value store.
_NAME = re.compile(
    r"(?i)(?!-*no-|.*lets[_-]?encrypt$)[^=]*(token|secret|passw(or)?d|passphrase|\bpass|_pass|credentials?|gossip|encrypt"
    r"|(access|account|api|auth|encryption|gossip|license|master|private|secret|shared|signing|ssh)[_.-]?key"
    r"|secret_key_base)(_?\d+|\.txt)?"
)

# A name and a value of plain words that is the name of a Kubernetes Secret or of a cluster: TLS_SECRET=web-tls,
# --image-pull-secret=regcred, --initial-cluster-token=etcd-cluster-1.
_REFERENCE = re.compile(
    r"(?!-*(?i:secret)=|.*(?i:api|app|auth|client|cookie|jwt|session|shared)[_.-]?(?i:secret)=)"
    r".*(?i:secret|credentials?|cluster[_.-]?token)=[a-z]{1,15}(\d{0,2}[-./][a-z]{1,15})*([-./][a-z]{0,15}\d{1,2})?"
    r"|--auth-token=simple"  # a kind of token, in etcd
)

# A setting, an option or an assignment in any file format: "encrypt": "…", encrypt = "…", -encrypt=…, TOKEN=…; or a
# token in the stanza `tokens` of an agent's configuration.
_ASSIGNMENT = re.compile(
    rf"(?i)((?<!public)(?<!public[_-])(encrypt(ion)?|token|secret(_id)?|password|gossip|key)(_?\d+)?"
    rf"|set-agent-token\s+\w+)[\"']?\s*[:=\s]\s*[\"']?({_UUID}(?![\w-])|{_KEY})"
    rf"|tokens[\"']?\s*[:=]?\s*{{[^}}]*{_UUID}"
)

# postgres://user:password@database, but not postgres://user:$(PASSWORD)@database.
_URL_WITH_PASSWORD = re.compile(r"\s*[\w+.:-]+://[^\s:/@]*:(?![$<{])[^\s/@]+@\S+")

# Paths of the strings in a pod that everyone who may read pods can see.
_VISIBLE = re.compile(
    r"(?P<container>(?:initContainers|containers)\[\d+\])\."
    r"(?P<source>env\[(?P<variable>\d+)\]\.value|(?:\w+\.)*(?:command|args)\[\d+\])$"
)

# Their outputs are secret, except for the number of characters or bytes.
_PASSWORDS = ("random:index/randomPassword:RandomPassword", "random:index/randomBytes:RandomBytes")

# Values that only say where a secret is, and phrases: /run/token, $(TOKEN), <token>, vault:secret/web, https://vault.
_ELSEWHERE = re.compile(r"[/$<]|{{|arn:|vault:|[\w+.-]+://[^@]*$|.*(\s|\$[({])")

# Values that turn something on or off, or fill a required setting (OPENAI_API_KEY=not-needed).
_NO_SECRETS = ("true", "false", "yes", "no", "on", "off", "none", "empty", "unused", "not-needed")

_REMEDY = (
    "Put it into a Kubernetes Secret, from a Pulumi secret, and mount it as a file or refer to it by secretKeyRef. "
    "If the value was visible, replace it."
)


def plain_text_secrets(stack: Sequence[Resource]) -> Iterator[Violation]:
    """Yield secrets that Pulumi would show and store in plain text, or that pods and ConfigMaps would show."""
    for resource in stack:
        if resource.kubernetes and resource.kind == "Secret":
            yield from _unmarked(resource)
        elif resource.kubernetes and resource.kind == "ConfigMap":
            yield from _in_config_map(resource)
        else:
            yield from _in_pods(resource)


def generated_passwords(stack: Sequence[Resource]) -> Iterator[Violation]:
    """Yield generated passwords outside Secrets while the preview does not know them yet.

    Some versions of Pulumi, such as 3.259, remove the mark of a secret whose value is unknown. Such a value is a secret
    if all resources from which its property comes are generated passwords.
    """
    passwords = {resource.urn for resource in stack if resource.type in _PASSWORDS}
    # The component also derives public values from its passwords, such as the IDs of revoked tokens.
    own = {part.urn for cluster in clusters(stack) for part in cluster.parts}
    for resource in (resource for resource in stack if resource.urn not in own):
        derived = [name for name, urns in resource.property_dependencies.items() if urns and passwords.issuperset(urns)]
        marked = {name: _unknown_as_secret(resource.properties.get(name)) for name in derived}
        # If Pulumi has kept all marks, the policy no-plain-text-secrets reports the resource.
        if any(value != resource.properties.get(name) for name, value in marked.items()):
            yield from plain_text_secrets([replace(resource, properties={**resource.properties, **marked})])


def _unknown_as_secret(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {key: _unknown_as_secret(item) for key, item in mapping(value).items()}
    if isinstance(value, list):
        return [_unknown_as_secret(item) for item in sequence(value)]
    return Secret(UNKNOWN) if value is UNKNOWN else value


def gives_away(name: str, value: object) -> bool:
    """Return whether a value looks like a secret, by its form or by its name."""
    if not isinstance(value, str) or not value:
        return False
    if _PRIVATE_KEY.search(value) or _ASSIGNMENT.search(value) or _URL_WITH_PASSWORD.fullmatch(value):
        return True
    return bool(_NAME.fullmatch(name)) and _literal(value) and not _REFERENCE.fullmatch(f"{name}={value}")


def argument_gives_away(before: object, value: object) -> bool:
    """Return whether an argument contains a secret: `--password=…`, `PASSWORD=…`, or `…` after `--password`."""
    if not isinstance(value, str):
        return False
    name, _, assigned = value.partition("=")
    option = before if isinstance(before, str) and before.startswith("-") and not value.startswith("-") else ""
    return gives_away(name, assigned) or gives_away(option, value) or gives_away("", f"{option} {value}")


def _literal(value: str) -> bool:
    """Return whether a value may be a secret itself: no path, URL, reference, template, phrase, number or boolean."""
    return not _ELSEWHERE.match(value) and not value.isdigit() and value.lower() not in _NO_SECRETS


def _unmarked(resource: Resource) -> Iterator[Violation]:
    for field in ("data", "stringData"):
        for leaf in leaves({field: resource.properties.get(field)}):
            if isinstance(leaf.value, str) and leaf.value and not leaf.secret and not _public(leaf, field):
                yield Violation(
                    resource,
                    f"{leaf.path} is not a Pulumi secret, so previews show it and the state has it in plain text",
                    "pulumi.Output.secret(…), or a secret output",
                    "Wrap the value in pulumi.Output.secret. If the value was visible, replace it.",
                )


def _public(leaf: Leaf, field: str) -> bool:
    """Return whether a value of a Secret's field is a certificate or a public key."""
    text = str(leaf.value)
    if field == "data":
        try:
            text = base64.b64decode(text, validate=True).decode()
        except ValueError:
            return False
    return bool(_PUBLIC.search(text)) and not _PRIVATE_KEY.search(text)


def _in_config_map(resource: Resource) -> Iterator[Violation]:
    for field in ("data", "binaryData"):
        for leaf in leaves({field: resource.properties.get(field)}):
            if leaf.secret or gives_away(last_key(leaf.path), leaf.value):
                yield _misplaced(resource, leaf.path, leaf)


def _in_pods(resource: Resource) -> Iterator[Violation]:
    if not creates_pods(resource):
        return
    by_path = {container.path: container for container in containers(resource)}
    before: object = ""
    for leaf in leaves(resource.properties):
        if match := _VISIBLE.search(leaf.path):
            container = by_path.get(match["container"], Container(match["container"], {}))
            name = container.variable(int(match["variable"])) if match["variable"] else ""
            before = "" if leaf.path.endswith("[0]") else before
            if leaf.secret or (gives_away(name, leaf.value) if name else argument_gives_away(before, leaf.value)):
                where = f"variable {name}" if name else match["source"]
                yield _misplaced(resource, f"{where} of container {container.name}", leaf)
            before = leaf.value


def _misplaced(resource: Resource, where: str, leaf: Leaf) -> Violation:
    found = "has a Pulumi secret" if leaf.secret else "looks like a secret"
    return Violation(resource, f"{where} {found}", "no secret outside Secrets", _REMEDY)
