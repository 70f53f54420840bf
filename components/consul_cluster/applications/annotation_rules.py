"""The annotations with which a pod describes its service, and their rules as CEL expressions. Pure.

https://kubernetes.io/docs/reference/using-api/cel/. scripts/definition.awk reads the values that these rules accept.
They use only functions of Kubernetes 1.30: an error in them would hide the message that a later version is needed.
"""

import json
from collections.abc import Iterator

from consul_cluster.identity import AGENT, PROJECT
from consul_cluster.naming import Naming
from consul_cluster.settings.kubernetes_syntax import LABEL

PREFIX = f"{PROJECT}/"
ANNOTATIONS = ("port", "check", "tags", "meta")
PORT = f"{PREFIX}port"

_NUMBER = "([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
# Control characters and spaces, except tabs, line breaks and the ordinary space.
_INVISIBLE = r"[^\P{Cc}\t\r\n]|[^\PZ ]"

# A YAML block (`|` or `>`) ends with a line break, which begins no second line.
_SECOND_LINE = r"\n[ \t]*\S"

# An environment variable has at most 128 KiB, and a character up to 4 bytes.
_MOST_CHARACTERS = 30000

# Consul allows 64 pairs (validateMetadata in agent/structs/structs.go), and the sidecar adds two.
_MOST_PAIRS = 62

# The rules apply to a pod, and to the pod template of a workload, so that its author sees the message.
_POD = "object.spec.?jobTemplate.spec.template.orValue(object.spec.?template.orValue(object))"
_REGISTERS = f"'{PORT}' in variables.annotations"

CHANGES_PODS = f"oldObject == null || {_POD} != {_POD.replace('object', 'oldObject')}"
"""Whether a request creates an object or changes its pod template. Nothing else may be refused, such as scaling."""

VARIABLES = {
    "pod": _POD,
    "annotations": "variables.pod.?metadata.annotations.orValue({})",
    "account": "variables.pod.spec.?serviceAccountName.orValue('default')",
    **{name: f"string(variables.annotations[?'{PREFIX}{name}'].orValue(''))" for name in ANNOTATIONS},
}

Validation = dict[str, str]


def errors(naming: Naming) -> Iterator[Validation]:
    """Yield the validations without which a pod could not register."""
    for name in ANNOTATIONS:
        yield _annotation(
            name,
            f"size(variables.{name}) <= {_MOST_CHARACTERS} && !variables.{name}.matches({json.dumps(_INVISIBLE)})",
            f"at most {_MOST_CHARACTERS} characters, and no invisible ones, such as a no-break space",
        )
    ports, pairs = _items("port"), _items("meta")
    named = f"{ports}.all(item, {_matches('item', f'{LABEL} *= *{_NUMBER}')})"
    same = "[0, 1].exists(side, item.split('=')[side].trim() == other.split('=')[side].trim())"
    distinct = f"{ports}.all(item, {ports}.exists_one(other, {same}))"
    yield _annotation(
        "port",
        f"{_matches('variables.port.trim()', _NUMBER)} || size({ports}) > 0 && {named} && {distinct}",
        "a number from 1 to 65535, or different ports with lower-case names, such as http=8080, metrics=9090",
    )
    yield _annotation(
        "check",
        _matches(
            "variables.check.trim().lowerAscii()", f"tcp(:{_NUMBER})?|(https?|grpc)?(:{_NUMBER})?(/|/[!-.0-~][!-~]*)?"
        ),
        "a path such as /health, or tcp, or grpc; with another port or TLS, such as :9090/health or https:8443/health",
    )
    yield _annotation(
        "tags",
        "!['[', '- '].exists(list, variables.tags.trim().startsWith(list))",
        "tags between commas, without the brackets or dashes of a YAML list, such as v2, public; or one on each line",
    )
    pair = _matches("item", "[a-zA-Z0-9_-]{1,128} *=.*")
    short = "size(bytes(item.split('=', 2)[1].trim())) <= 512"
    yield _annotation(
        "meta",
        f"size({pairs}) <= {_MOST_PAIRS} && {pairs}.all(item, {pair} && {short} && !item.startsWith('consul-'))",
        f"at most {_MOST_PAIRS} pairs between commas, such as version=2, team=shop; or one on each line. A key has "
        "letters, digits, _ and -, and does not begin with consul-. A value has at most 512 bytes",
    )
    unusable = _matches("variables.account", f"default|{naming.reserved_services}")
    yield _validation(
        f"!({_REGISTERS}) || {_matches('variables.account', LABEL)} && !{unusable}",
        f"'serviceAccountName = ' + variables.account + ' cannot be used with the annotation {PORT}: it is the name of "
        f"the service; allowed: at most 63 lower-case letters, digits and -, but not default, {AGENT}, "
        f"{naming.login} or NAME-sidecar-proxy. Create one: kubectl create serviceaccount NAME'",
    )


def warnings() -> Iterator[Validation]:
    """Yield the validations that find likely mistakes. Such a pod may be meant for a cluster of a later version."""
    known = [f"{PREFIX}{name}" for name in ANNOTATIONS]
    unknown = f"variables.annotations.filter(key, key.lowerAscii().startsWith('{PROJECT}') && !(key in {known}))"
    yield _validation(
        f"size({unknown}) == 0",
        f"'annotation ' + string({unknown}[0]) + ' is ignored; known: {', '.join(known)}'",
    )
    yield _validation(
        f"{_REGISTERS} || !{known}.exists(key, key in variables.annotations || "
        "key in object.metadata.?annotations.orValue({}))",
        f"'no pod is registered with Consul: the pod, or the pod template, needs the annotation {PORT}'",
    )


def _items(name: str) -> str:
    """Return the expression for an annotation's lines or, if it has only one, its parts between commas."""
    parts = f"variables.{name}.split(variables.{name}.matches({json.dumps(_SECOND_LINE)}) ? '\\n' : ',')"
    return f"{parts}.map(part, part.trim()).filter(part, part != '')"


def _matches(text: str, pattern: str) -> str:
    return f"{text}.matches({json.dumps(f'^({pattern})$')})"


def _annotation(name: str, valid: str, allowed: str) -> Validation:
    # Kubernetes drops a message that has a line break, or more than 5 KiB.
    value = f"(size(variables.{name}) > 200 ? '(a long text)' : strings.quote(variables.{name}))"
    return _validation(
        f"!({_REGISTERS}) || {valid}",
        f"'annotation {PREFIX}{name} = ' + {value} + ' cannot be used; allowed: {allowed}'",
    )


def _validation(valid: str, message: str) -> Validation:
    return {"expression": valid, "messageExpression": message}
