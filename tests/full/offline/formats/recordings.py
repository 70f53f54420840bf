"""A recording has the name, the settings and the state of a stack, with a placeholder for each secret."""

import base64
import hashlib
import json
import lzma
import re
import secrets
import uuid
from pathlib import Path

from tests.support.secrets import plain
from tests.support.stack import PROJECT_DIR, Stack

_BASE64 = re.compile(r"[A-Za-z0-9+/]{16,}={0,2}")
_PRIVATE_KEY = re.compile(r"-----BEGIN ([A-Z ]*PRIVATE KEY)-----(.*?)-----END \1-----", re.DOTALL)
# A password's bcrypt hash, and a ServiceAccount's token. No preview reads them.
_UNUSED_SECRET = re.compile(r"\$2a\$\d\d\$[./A-Za-z0-9]{53}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+")
_UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_PASSWORD_TYPE = "random:index/randomPassword:RandomPassword"  # noqa: S105 - a type


def save(number, stack):
    """Write the recording of a stack. The same state gives the same bytes."""
    resources = [_without_paths(resource) for resource in stack.deployment()]
    passwords = {
        resource["urn"].rpartition("::")[2]: plain(resource["outputs"]["result"])
        for resource in resources
        if resource["type"] == _PASSWORD_TYPE
    }
    text, seed = json.dumps(resources), passwords["consul-acl"]
    readable = _decoded(text)
    words = {"recovery", *re.findall(r"[\w-]+", readable)}
    present = set(re.findall(_UUID, readable))
    tokens = sorted(word for word in words if _token(seed, word) in present)
    placeholders = {value: placeholder for placeholder, value in _values(passwords, tokens).items()}
    keys = {}

    def key_placeholder(found):
        body = re.sub(r"\\+n|\n", "", found[2])
        return f"<private key {keys.setdefault(body, len(keys))}>"

    def scrub(part):
        return _replaced(_UNUSED_SECRET.sub("<secret>", _PRIVATE_KEY.sub(key_placeholder, part)), placeholders)

    text = _edited(text, scrub)
    readable = _decoded(text)
    public = re.findall(rf'"(?:uid|id|node_id)\W+({_UUID})', readable)
    assert not set(re.findall(_UUID, readable)) - set(public), "the state has a UUID that may be a token"
    assert not [each for each in ("PRIVATE KEY", "ciphertext", str(PROJECT_DIR), str(stack.folder)) if each in readable]
    recording = {"name": stack.name, "settings": stack.settings, "passwords": [*passwords], "tokens": tokens}
    _file(number).write_bytes(lzma.compress(json.dumps(recording | {"resources": json.loads(text)}).encode()))


def restored(number, folder):
    """Return the recorded stack, and the new values of its placeholders. A preview needs no private key."""
    recording = json.loads(lzma.decompress(_file(number).read_bytes()))
    values = _values({name: secrets.token_hex(32) for name in recording["passwords"]}, recording["tokens"])
    text = _edited(json.dumps(recording["resources"]), lambda part: _replaced(part, values))
    # The provider reads this field, not the certificate, to decide on a renewal.
    resources = json.loads(re.sub(r'(?<="validityEndTime": ")\d{4}', "2200", text))
    stack = Stack(folder, recording["name"])
    stack.configure(recording["settings"])
    state = json.loads(stack.state.read_text())
    state["checkpoint"]["latest"]["resources"] = resources
    stack.state.write_text(json.dumps(state))
    return stack, values


def _decoded(text):
    """Return a text, followed by the texts that it contains in base64."""
    return "\n".join([text, *(_decoded(inner) for run in _BASE64.findall(text) if (inner := _decode(run)))])


def _file(number):
    return Path(__file__).with_name(f"format_{number}.json.xz")


def _without_paths(resource):
    return {key: value for key, value in resource.items() if key not in ("sourcePosition", "stackTrace")}


def _values(passwords, tokens):
    """Return the passwords, and what all versions derive from them, by placeholder.

    This repeats the program's functions, so that a change of one of them fails the test.
    """
    key = base64.b64encode(hashlib.sha256(passwords["consul-gossip"].encode()).digest()).decode()
    seed = passwords["consul-acl"]
    values = passwords | {"gossip key": key}
    values |= {f"fingerprint of {name}": hashlib.sha256(values[name].encode()).hexdigest()[:32] for name in values}
    values |= {f"token {name}": _token(seed, name) for name in tokens}
    values |= {f"accessor {name}": _token(seed, f"{name}/accessor") for name in tokens}
    return {f"<{name}>": value for name, value in values.items()}


def _token(seed, name):
    return str(uuid.UUID(bytes=hashlib.sha256(f"{seed}/{name}".encode()).digest()[:16], version=4))


def _replaced(text, replacements):
    return re.sub("|".join(map(re.escape, replacements)), lambda found: replacements[found[0]], text)


def _edited(text, edit):
    """Apply a function to a text, and to the texts that it contains in base64, as the data of a Secret does."""

    def inside(found):
        inner = _decode(found[0])
        return base64.b64encode(_edited(inner, edit).encode()).decode() if inner else found[0]

    return edit(_BASE64.sub(inside, text))


def _decode(run):
    """Return the text that is encoded in base64; None if there is none."""
    try:
        text = base64.b64decode(run, validate=True).decode("ascii")
    except ValueError:
        return None
    return text if base64.b64encode(text.encode()).decode() == run else None
