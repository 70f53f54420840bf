"""Pods in the mesh without their processes: the calls that join.sh and Envoy make, for many instances at once.

The program runs in the network namespace of a pod. Its first line of input is `Setup` in JSON. Each further line is a
number of pods. It starts as many as are missing, waits until each Envoy has a stream, and prints `Streams` in JSON.
"""

import asyncio
import json
import random
import ssl
import sys
import time
from collections import defaultdict
from contextlib import ExitStack, suppress
from dataclasses import asdict, dataclass, field
from functools import cache
from itertools import count
from typing import Any

from consul_cluster.resources.consul.agent_config import HTTPS_PORT
from tools.bench.simulated_envoy import LOST_SECONDS, Proxy, follow, notice_lost_servers

RECONNECT_SECONDS = 20
"""The setting envoyReconnectSeconds, as docs/reference/capacity.md advises for 1,000 pods."""

# Those of join.sh.
_CALL_SECONDS, _LOOK_SECONDS = 15, 30

_PODS_PER_NODE = 50
_STARTS_AT_ONCE = 40

_IDLE_CONNECTIONS = defaultdict[str, list[tuple[asyncio.StreamReader, asyncio.StreamWriter]]](list)


@dataclass(frozen=True)
class Setup:
    """The sidecars' ConfigMap, and each service's registrations, with the keys of `identity` as placeholders."""

    config: dict[str, str]
    token: str = field(repr=False)
    registrations: list[str]


@dataclass
class Streams:
    """What has happened after the last report: new streams, those that lacked a listener, and the longest wait."""

    opened: int = 0
    incomplete: int = 0
    longest_seconds: float = 0


def identity(number: int) -> dict[str, str]:
    """Return what differs between the pods of a service. Nobody calls the address."""
    return {
        "@POD@": f"simulated-{number}",
        "@UID@": f"{number:08x}",
        "@NODE@": f"simulated-{number // _PODS_PER_NODE}",
        "@IP@": f"198.18.{number // 250}.{number % 250 + 1}",
    }


@cache
def _trust(ca: str) -> ssl.SSLContext:
    return ssl.create_default_context(cadata=ca)


class _Pod:
    def __init__(self, setup: Setup, number: int, reports: list[Streams]) -> None:
        text = setup.registrations[number % len(setup.registrations)]
        for placeholder, value in identity(number).items():
            text = text.replace(placeholder, value)
        self.registrations = [*map(json.loads, text.splitlines())]
        self.config, self.token, self.reports = setup.config, setup.token, reports
        self.chance, self.configured = random.Random(number), asyncio.Event()  # noqa: S311 - not a secret

    async def run(self) -> None:
        login = {"ServiceIdentities": [{"ServiceName": self.registrations[0]["Service"]["Service"]}]}
        self.token = (await self._write("acl/token", login))["SecretID"]
        for registration in self.registrations:
            await self._write("catalog/register", registration)
        await asyncio.gather(self._look(), self._follow())

    async def _write(self, path: str, body: object) -> Any:
        for step in count():
            with suppress(OSError):
                return json.loads(await self._call("PUT", path, json.dumps(body)))
            await asyncio.sleep(self.chance.uniform(0.5, 1) * min(0.25 * 2**step, _LOOK_SECONDS))
        return None

    async def _look(self) -> None:
        own = self.registrations[0]
        path = f"health/node/{own['Node']}?stale&filter=Notes==%22{own['Checks'][0]['Notes'].replace(' ', '+')}%22"
        while True:
            await asyncio.sleep(self.chance.uniform(0.5, 1) * _LOOK_SECONDS)
            with suppress(OSError):
                await self._call("GET", path)

    async def _follow(self) -> None:
        own = self.registrations[-1]
        proxy = Proxy(own["Node"], own["Service"]["ID"], self.token)
        lost_at = time.monotonic()
        while True:
            async for listeners in follow(proxy, self.config["servers"], self.config["ca.pem"]):
                if not self.configured.is_set():
                    self.configured.set()
                    report = self.reports[-1]
                    report.opened += 1
                    report.incomplete += listeners <= len(own["Service"]["Proxy"]["Upstreams"])
                    report.longest_seconds = max(report.longest_seconds, time.monotonic() - lost_at)
            if self.configured.is_set():
                self.configured.clear()
                lost_at = time.monotonic() - LOST_SECONDS
            await asyncio.sleep(self.chance.uniform(0, RECONNECT_SECONDS))

    async def _call(self, method: str, path: str, body: str = "") -> bytes:
        """Return a client's answer, or raise OSError. A library, or a handshake for each call, would be too costly."""
        client, trust = self.chance.choice(self.config["clients"].split()), _trust(self.config["ca.pem"])
        head = f"{method} /v1/{path} HTTP/1.1\r\nHost: consul\r\nX-Consul-Token: {self.token}\r\n"
        async with asyncio.timeout(_CALL_SECONDS):
            if not (idle := _IDLE_CONNECTIONS[client]):
                idle.append(await asyncio.open_connection(client, HTTPS_PORT, ssl=trust, server_hostname="localhost"))
            reader, writer = idle.pop()
            with ExitStack() as failure:
                failure.callback(writer.transport.abort)
                writer.write(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
                # These answers are short, and arrive in one piece.
                status, _, answer = (await reader.read(2**16)).partition(b"\r\n\r\n")
                if not status.startswith(b"HTTP/1.1 200"):
                    raise OSError(answer.decode())
                failure.pop_all()
        idle.append((reader, writer))
        return answer


async def _main() -> None:
    setup, pods, reports = Setup(**json.loads(sys.stdin.readline())), list[_Pod](), [Streams()]
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for number in range(len(pods), int(line)):
                pods.append(_Pod(setup, number, reports))
                tasks.create_task(pods[-1].run())
                await pods[max(0, number + 1 - _STARTS_AT_ONCE)].configured.wait()
            for pod in pods:
                await pod.configured.wait()
            notice_lost_servers()
            print(json.dumps(asdict(reports[-1])), flush=True)
            reports.append(Streams())
        sys.exit()


if __name__ == "__main__":
    asyncio.run(_main())
