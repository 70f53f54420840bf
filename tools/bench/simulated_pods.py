"""Pods in the mesh without their processes: the calls that register.sh and Envoy make, for many instances at once.

The program runs in the network namespace of a pod. Its first line of input is `Setup` in JSON. Each further line is a
number of instances: it starts as many as are missing, and prints the number when each Envoy has its listeners.
"""

import asyncio
import hashlib
import json
import ssl
import sys
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import grpc

from consul_cluster.consul.agent_config import HTTPS_PORT
from tools.bench.simulated_envoy import follow

CHECK_SECONDS = 30
"""The interval and time-out of checks, also of Envoy's. At the real rate, 1,000 pods' checks need two cores."""

# Those of register.sh. A connection may take as long as a call, because all pods share one thread.
_CALL_SECONDS, _WRITE_SECONDS, _ROUND_SECONDS = 15, 45, 30
_ROUNDS_WITH_COPIES, _ROUNDS_UNTIL_RETURN = 6, 2

# More would saturate two cores.
_STARTS_AT_ONCE = 10

_FAILURES = (OSError, EOFError, ValueError, asyncio.LimitOverrunError)


@dataclass(frozen=True)
class Setup:
    """The clients' addresses and their name, and a definition of each service, with `@ID@` for the instance's ID."""

    clients: list[str]
    host: str
    ca: str
    token: str = field(repr=False)
    definitions: dict[str, str]


@dataclass(frozen=True)
class _Connection:
    """HTTP/1.1 without a library, which would take most of the machine at this rate."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    token: str = field(repr=False)

    async def call(self, method: str, path: str, body: str = "") -> Any:
        """Return the answer. Raises OSError if its status is not 200."""
        head = f"{method} /v1/{path} HTTP/1.1\r\nHost: consul\r\nX-Consul-Token: {self.token}\r\n"
        self.writer.write(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        async with asyncio.timeout(_WRITE_SECONDS if method == "PUT" or "wait=" in path else _CALL_SECONDS):
            headers, answer = await self.reader.readuntil(b"\r\n\r\n"), b""
            if length := headers.partition(b"Content-Length: ")[2]:
                answer = await self.reader.readexactly(int(length.split()[0]))
            else:
                while chunk := (await self.reader.readexactly(int(await self.reader.readline(), 16) + 2))[:-2]:
                    answer += chunk
        if headers.split()[1] != b"200":
            raise OSError(answer.decode())
        return json.loads(answer or b"null")


@cache
def _trust(ca: str) -> ssl.SSLContext:
    return ssl.create_default_context(cadata=ca)


class _Pod:
    def __init__(self, setup: Setup, number: int) -> None:
        self.setup, self.token = setup, setup.token
        self.instance, self.service = f"simulated-{number}", [*setup.definitions][number % len(setup.definitions)]
        self.proxy = f"{self.instance}-sidecar-proxy"
        self.clients = sorted(
            setup.clients, key=lambda each: hashlib.sha256(f"{self.instance} {each}\n".encode()).digest()
        )
        self.configured, self.connections = asyncio.Event(), dict[str, _Connection]()
        self.envoy: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        identity = json.dumps({"ServiceIdentities": [{"ServiceName": self.service}]})
        self.token = (await self._call(self.clients[0], "PUT", "acl/token", identity))["SecretID"]
        self._disconnect()
        await asyncio.sleep(0.3)
        client, failed = self.clients[0], set[str]()
        while True:
            try:
                await self._register(client)
                failed.clear()
                await self._stay(client)
                client = self.clients[0]
            except _FAILURES:
                failed.add(client)
                if len(failed) == len(self.clients):
                    failed.clear()
                    await asyncio.sleep(1)
                client = next(each for each in self.clients if each not in failed)

    async def _register(self, client: str) -> None:
        await self._call(client, "GET", f"health/checks/{self.service}?stale&filter=ServiceID==%22{self.instance}%22")
        definition = self.setup.definitions[self.service].replace("@ID@", self.instance)
        await self._call(client, "PUT", "agent/service/register?replace-existing-checks", definition)

    async def _stay(self, client: str) -> None:
        """Keep the instance at a client. Return when the first client is back."""
        rounds, known = 0, ""
        while True:
            node = (await self._call(client, "GET", f"agent/health/service/id/{self.instance}"))["Checks"][-1]["Node"]
            if rounds == 0:
                await asyncio.sleep(1)
                for task in self.envoy:
                    task.cancel()
                self.envoy = [asyncio.create_task(each) for each in (self._follow(client), self._check(client))]
            await self._call(client, "PUT", f"agent/check/pass/{self.instance}:sidecar")
            if rounds <= _ROUNDS_WITH_COPIES:
                await self._remove_copies(client, node)
            if rounds >= _ROUNDS_UNTIL_RETURN and client != self.clients[0]:
                with suppress(*_FAILURES):
                    if await self._call(self.clients[0], "GET", "status/leader"):
                        return
            seconds = min(4**rounds, _ROUND_SECONDS)
            self._disconnect(except_from=client)
            path = f"agent/service/{self.instance}?hash={known}&wait={seconds}s"
            known = (await self._call(client, "GET", path))["ContentHash"]
            rounds += 1

    async def _remove_copies(self, client: str, node: str) -> None:
        path = f"catalog/service/{self.service}-sidecar-proxy?filter=ServiceID==%22{self.proxy}%22"
        with suppress(*_FAILURES):
            copies = {each["Node"]: each["Address"] for each in await self._call(client, "GET", path)}
            for other, address in copies.items() if copies.pop(node, None) else ():
                for own in (self.instance, self.proxy):
                    await self._call(client, "PUT", "catalog/deregister", json.dumps({"Node": other, "ServiceID": own}))
                await self._call(address, "PUT", f"agent/service/deregister/{self.instance}")

    async def _follow(self, client: str) -> None:
        while True:
            with suppress(grpc.RpcError, asyncio.InvalidStateError):
                await follow(client, self.setup.host, self.setup.ca, self.token, self.proxy, self.configured.set)
            await asyncio.sleep(CHECK_SECONDS)

    async def _check(self, client: str) -> None:
        while True:
            with suppress(*_FAILURES):
                connection = await self._connect(client)
                with closing(connection.writer):
                    while await connection.call("GET", f"agent/service/{self.proxy}"):
                        await asyncio.sleep(CHECK_SECONDS)
            await asyncio.sleep(CHECK_SECONDS)

    async def _call(self, client: str, method: str, path: str, body: str = "") -> Any:
        """Keep the connection, unlike the sidecar: the handshakes of all pods would take most of the machine."""
        connection = self.connections.pop(client, None) or await self._connect(client)
        try:
            answer = await connection.call(method, path, body)
        except _FAILURES:
            connection.writer.transport.abort()
            raise
        self.connections[client] = connection
        return answer

    async def _connect(self, client: str) -> _Connection:
        async with asyncio.timeout(_CALL_SECONDS):
            trust, host = _trust(self.setup.ca), self.setup.host
            return _Connection(
                *await asyncio.open_connection(client, HTTPS_PORT, ssl=trust, server_hostname=host), self.token
            )

    def _disconnect(self, except_from: str = "") -> None:
        for client in self.connections.keys() - {except_from}:
            self.connections.pop(client).writer.transport.abort()


async def _main() -> None:
    setup, pods = Setup(**json.loads(sys.stdin.readline())), list[_Pod]()
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for number in range(len(pods), int(line)):
                pods.append(_Pod(setup, number))
                tasks.create_task(pods[-1].run())
                await pods[max(0, number + 1 - _STARTS_AT_ONCE)].configured.wait()
            for pod in pods:
                await pod.configured.wait()
            print(len(pods), flush=True)
        sys.exit()


if __name__ == "__main__":
    asyncio.run(_main())
