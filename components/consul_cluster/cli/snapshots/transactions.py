"""Write keys by transactions, https://developer.hashicorp.com/consul/api-docs/txn.

`consul kv import` sends each key in the path of a URL, where Consul refuses or changes names such as ` a` and `a//b`.
"""

import json
import re
from base64 import b64decode
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from consul_cluster.basics.image_references import tag_version
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.save import save
from consul_cluster.cli.terminal import OperationError

# Consul 1.22 accepts 128, and older versions 64.
_MOST_OPERATIONS = 64

# From this version on, a transaction checks the names of keys: https://github.com/hashicorp/consul/pull/23185
_CHECKS_NAMES = (1, 22, 8)

# How many requests there are for each line that shows the progress.
_REQUESTS_PER_LINE = 10

# Consul would store a part of a value as well, and `kubectl exec` can lose input without an error,
# https://github.com/kubernetes/kubernetes/issues/112834
_SEND = """
file=$(mktemp)
trap 'rm "$file"' EXIT
cat >"$file"
size=$(wc -c <"$file")
[ "$size" = "$2" ] || { echo "Only $size of $2 bytes have reached the pod" >&2; exit 1; }
api --show-error --fail-with-body --request PUT --data-binary "@$file" "$1"
"""

_REMEDY = "Nothing was changed. Use a longer PREFIX that leaves the key out, or restore all data"


@dataclass(frozen=True)
class Limits:
    """How many bytes a server accepts in a value, and in a transaction, which has the values in base64."""

    value: int
    transaction: int
    checks_names: bool = False


@dataclass(frozen=True)
class Request:
    """A call of Consul's API that writes some keys, all or none."""

    path: str
    body: bytes
    keys: int


def limits_of(server: Server) -> Limits:
    """Return the limits in the server's configuration."""
    config = server.call("agent/self")["DebugConfig"]
    checks_names = tag_version(f"consul:{config['Version']}") >= _CHECKS_NAMES
    # Consul takes the larger limit for transactions (convertOps in its agent/txn_endpoint.go).
    return Limits(config["KVMaxValueSize"], max(config["KVMaxValueSize"], config["TxnMaxReqLen"]), checks_names)


def requests(entries: Sequence[Mapping[str, Any]], limits: Limits) -> Iterator[Request]:
    """Yield the requests that write keys, given as `consul kv export` returns them. Pure.

    Raises OperationError if the server would refuse a key.
    """
    batch: list[bytes] = []
    for entry in entries:
        key, flags, value = entry["key"], entry["flags"], b64decode(entry["value"])
        operation = json.dumps({"KV": {"Verb": "set", "Key": key, "Flags": flags, "Value": entry["value"]}}).encode()
        needed = len(_transaction([operation]))
        if "\ufffd" in key:
            raise OperationError(f"The name of the key {key!a} is not valid UTF-8. {_REMEDY}")
        if limits.checks_names and _is_invalid(key):
            raise OperationError(f"This version of Consul refuses to write a key with the name {key!a}. {_REMEDY}")
        if len(value) > limits.value or (needed > limits.transaction and not fits_url(key)):
            raise OperationError(
                f"The servers refuse the value of the key {key!a}, which has {len(value)} bytes. {_REMEDY}, or raise "
                "maxValueSize"
            )
        if needed > limits.transaction:
            yield Request(f"kv/{quote(key)}?flags={flags}", value, 1)
            continue
        if len(batch) == _MOST_OPERATIONS or sum(map(len, batch)) + len(batch) + needed > limits.transaction:
            yield Request("txn", _transaction(batch), len(batch))
            batch = []
        batch.append(operation)
    if batch:
        yield Request("txn", _transaction(batch), len(batch))


def _is_invalid(key: str) -> bool:
    """Return whether a transaction refuses a name (validateKVKey in Consul's agent/kvs_endpoint.go)."""
    decoded = key if re.search("%(?![0-9a-fA-F]{2})", key) else unquote(key)
    hides_refused_text = decoded != key and (".." in decoded or " " in decoded)
    return key.startswith("/") or key != key.strip(" ") or ".." in key.split("/") or hides_refused_text


def _transaction(operations: Sequence[bytes]) -> bytes:
    return b"[" + b",".join(operations) + b"]"


def fits_url(key: str) -> bool:
    """Return whether Consul takes a key, or a prefix of keys, as it is in the path of a URL. Pure."""
    return key == key.strip(" ") and "%" not in key and not {"", ".", ".."} & {*key.removesuffix("/").split("/")}


def write_keys(server: Server, writes: Sequence[Request], backup: Path) -> None:
    """Send the requests that write keys; first save all current data in the file `backup`."""
    save(server, backup)
    written, total = 0, sum(request.keys for request in writes)
    try:
        for number, request in enumerate(writes, 1):
            server.run(_SEND, server.url(request.path), str(len(request.body)), stdin=request.body)
            written += request.keys
            if number % _REQUESTS_PER_LINE == 0 or written == total:
                print(f"{written} of {total} keys are written", flush=True)
    except (OperationError, KeyboardInterrupt) as error:
        raise OperationError(
            f"Only {written} of {total} keys are written: run the same command again. {error}"
        ) from None
