"""Keys of any name are written by transactions that the server accepts, or nothing changes."""

import json
from base64 import b64encode
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

import pytest

from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.transactions import Limits, Request, limits_of, requests, write_keys
from consul_cluster.cli.terminal import OperationError

LIMITS = Limits(value=300, transaction=400)


def entry(key: str, size: int = 1) -> dict[str, Any]:
    """Return a key as `consul kv export` does."""
    return {"key": key, "flags": 2**63 + 1, "value": b64encode(b"x" * size).decode()}


def written(request: Request) -> list[str]:
    """Return the keys that a request writes."""
    return [operation["KV"]["Key"] for operation in json.loads(request.body)]


def test_a_transaction_keeps_names_values_and_flags() -> None:
    (request,) = requests([entry(" a%20//b\n")], LIMITS)
    assert request.path == "txn"
    (operation,) = json.loads(request.body)
    assert operation == {"KV": {"Verb": "set", "Key": " a%20//b\n", "Flags": 2**63 + 1, "Value": "eA=="}}


def test_no_transaction_is_larger_than_the_server_accepts() -> None:
    keys = [f"a/{number}" for number in range(200)]
    by_number = list(requests([entry(key) for key in keys], Limits(10**6, 10**6)))
    assert [request.keys for request in by_number] == [64, 64, 64, 8]
    by_size = list(requests([entry(key) for key in keys], LIMITS))
    assert 300 < max(len(request.body) for request in by_size) <= 400
    for found in (by_number, by_size):
        assert [key for request in found for key in written(request)] == keys


def test_a_value_that_fits_into_no_transaction_is_written_alone() -> None:
    large, others = requests([entry("a"), entry("b c/ü", 300), entry("d")], LIMITS)
    assert (large.path, large.body) == ("kv/b%20c/%C3%BC?flags=9223372036854775809", b"x" * 300)
    assert written(others) == ["a", "d"]


@pytest.mark.parametrize(
    ("refused", "reason"),
    [
        (
            entry("a", 301),
            r"the key 'a', which has 301 bytes\..* raise maxValueSize",
        ),
        (entry("a//b", 300), r"the key 'a//b', which has 300 bytes\."),
        (entry("../b", 300), r"the key '\.\./b', which has 300 bytes\."),
        (entry("a%20b", 300), "the key 'a%20b', which has 300 bytes"),
        (entry("b ", 300), "the key 'b ', which has 300 bytes"),
        (entry("a\ufffd"), r"the key 'a\\ufffd' is not valid UTF-8"),
    ],
    ids=["a large value", "//", "..", "%", "a space at the end", "another encoding"],
)
def test_a_key_that_the_server_would_refuse_is_an_error(refused: dict[str, Any], reason: str) -> None:
    with pytest.raises(OperationError, match=reason) as error:
        list(requests([entry("fine"), refused], LIMITS))
    assert "Nothing was changed" in str(error.value)


@pytest.mark.parametrize("key", [" a", "a ", "/a", "a/../b", "a%20b", "a%2e%2e", "a b%41"])
def test_a_name_that_consul_2_refuses_is_an_error(key):
    accepted = [entry(name) for name in ("a b", "a//b", "a..b", "./a", "100%", "%41", "%20%")]
    newer = Limits(300, 4000, checks_names=True)
    assert [*requests(accepted, newer)]
    assert [*requests([entry(key)], LIMITS)]
    with pytest.raises(OperationError, match=r"refuses to write a key with the name .*Nothing was changed"):
        list(requests([*accepted, entry(key)], newer))


@dataclass(frozen=True)
class FakeServer(Server):
    """A server that accepts some requests, and then goes away."""

    naming: Naming = field(default_factory=lambda: Naming("east", "shop"))
    accepts: int = 100
    bodies: list[bytes] = field(default_factory=list[bytes])

    def run(self, script: str, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Accept a request."""
        assert isinstance(stdin, bytes)
        assert arguments == ("http://127.0.0.1:8500/v1/txn", str(len(stdin)))
        if len(self.bodies) == self.accepts:
            raise OperationError("No cluster leader")
        self.bodies.append(stdin)
        return ""

    def call(self, path: str, method: str = "GET", body: object = None) -> Any:
        """Return the configuration."""
        return {"agent/self": {"DebugConfig": {"Version": "2.1.1", "KVMaxValueSize": 600, "TxnMaxReqLen": 500}}}[path]


def test_the_larger_limit_counts_for_transactions() -> None:
    assert limits_of(FakeServer()) == Limits(value=600, transaction=600, checks_names=True)


def test_keys_are_written_after_the_data_is_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def save(server: FakeServer, file: Path) -> None:
        assert not server.bodies
        file.touch()

    monkeypatch.setattr("consul_cluster.cli.snapshots.transactions.save", save)
    writes = [Request("txn", str(number).encode(), 64) for number in range(12)]
    server = FakeServer()
    write_keys(server, writes, tmp_path / "before.snap")
    assert server.bodies == [write.body for write in writes]
    assert (tmp_path / "before.snap").exists()
    assert capsys.readouterr().out == "640 of 768 keys are written\n768 of 768 keys are written\n"

    with pytest.raises(OperationError, match="Only 128 of 768 keys are written: run the same command again"):
        write_keys(FakeServer(accepts=2), writes, tmp_path / "before.snap")
