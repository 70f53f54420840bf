"""Recognize secrets in plain text, by the name of their key or by their form."""

import re
from collections.abc import Iterator

from consul_cluster.cli.convert.trees import leaves, text_at
from consul_cluster.cli.convert.yaml_text import comments, key_lines, load
from consul_cluster.settings.written_forms import UUID

_WORD = (
    r"(token|passw(or)?d|passphrase|(?<![a-z])(?<!proxy_)pass|[_-]pwd|secret([_-]?id|_key_base)?"
    r"|(consul|enterprise)[_ -]?licen[sc]e|(?<![a-z])encrypt|authorization"
    r"|initial_management|http_auth|(gossip|encrypt|encryption|api|access|private|secret|licen[sc]e)[_ -]?key)"
)
_NAME = re.compile(rf"{_WORD}(\.\d+)?$|\btokens\.", re.IGNORECASE)

# Keys such as existingSecret, secretKey and auth-secret name a Secret, or a key in one.
_REFERENCE = re.compile(r"((?<!data\.)secretKey|/agent-inject-[\w.-]+|(existing|tls|Tls|Pull|ca)Secret|/[\w-]*secret)$")

# A switch, a path or a variable.
_HARMLESS = r"(true|false|yes|no|null|none)(?![\w-])|/[a-z]+/|\$[({]|\$(?-i:[A-Z_][A-Z0-9_]*)\b|<[\w -]+>|[{\[](?!\w)"

# A private key, a password in a URL, a gossip key, a licence, tokens of Vault and of HTTP, and `token = VALUE`.
_FORM = re.compile(
    r"PRIVATE KEY-|://[^\s/:@]*:[^\s/@$]+@|(?<![\w+/-])([A-Za-z0-9+/]{43}=|[A-Za-z0-9+/]{22}==)|\b0[12]MV4UU4"
    r"|\bhv[sb]\.[\w-]{20}|\beyJ[\w-]{10,}\.eyJ|\bBearer [\w.-]{8}"
    rf"""|(?i:{_WORD}\\?["']? *[:=] *\\?["']?(?!{_HARMLESS}|bearer)[^\s"'\\])"""
    r"""|\s--?(token|password|encrypt) +["']?\w|\btokens"?[ :=]*\{[^}]*[:=] *"\w"""
    rf"|(?is:token.{{0,200}}{UUID})"
)

# In a comment, no key tells what a random string is.
_RANDOM = re.compile(rf"{UUID}|(?=[a-zA-Z+]*\d)(?=[a-z\d+]*[A-Z])[A-Za-z\d+]{{20}}")


def secrets_in(value: object) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each secret in nested maps and lists."""
    texts = {keys: text_at(leaf) for keys, leaf in leaves(value, in_lists=True)}
    for keys, text in texts.items():
        name = path = ".".join(keys)
        previous = texts.get((*keys[:-1], str(int(keys[-1]) - 1)), "") if keys and keys[-1].isdecimal() else ""
        if keys[-1:] in (("value",), ("exact",)):
            name = texts.get((*keys[:-1], "name"), path)
        elif re.fullmatch(r"-[\w-]+", previous) and not text.startswith("-"):
            name = previous
        named = _NAME.search(name) and not _REFERENCE.search(name) and not re.match(_HARMLESS, text, re.IGNORECASE)
        if text and (named or _FORM.search(text)):
            yield path, text


def without_secret_comments(text: str) -> str:
    """Return a document without the comments that may have a secret, and without those beside or above one."""
    if not (found := comments(text)):
        return text
    secrets, lines = dict(secrets_in(load(text))), text.split("\n")
    beside = {line for path, line in (key_lines(text) if secrets else ()) if path in secrets}
    # An environment variable begins a line earlier, with its name.
    beside |= {line - 1 for line in beside if lines[line].lstrip().startswith("value:")}
    for index, comment in reversed(found.items()):
        alone = lines[index].lstrip() == comment
        if alone and index + 1 in beside:
            beside.add(index)
        repeats = any(secret in comment for secret in secrets.values())
        follows_name = "value:" in comment and _NAME.search(lines[index - 1].rstrip("\"' "))
        if index in beside or repeats or follows_name or _FORM.search(comment) or _RANDOM.search(comment):
            lines[index : index + 1] = [] if alone else [lines[index].removesuffix(comment).rstrip()]
    return "\n".join(lines)
