"""Requests to a JSON API, with a token and a CA certificate from files that may change."""

import json
import re
import socket
import ssl
import time
from collections.abc import Generator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException, HTTPResponse
from pathlib import Path
from threading import Lock
from typing import Any
from urllib.parse import urlsplit

Json = dict[str, Any]

time_limit_seconds = ContextVar("time_limit_seconds", default=5.0)
"""How long this thread waits for an answer, unless a request allows more. Connecting may take half as long."""

# A server can vanish without closing its connections, so only a connection that has just worked is used again.
_IDLE_SECONDS = 2

# A wrong Retry-After must not stop a sync for hours.
_LONGEST_RETRY_AFTER_SECONDS = 60

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)


class SyncError(Exception):
    """An expected failure, which the log shows without a traceback."""


class StatusError(SyncError):
    """A server has answered with an error."""

    def __init__(self, server: str, status: int, reason: str) -> None:
        self.status, self.reason = status, " ".join(reason.split())
        super().__init__(f"{server} answers {status}: {self.reason[:400]}")


@dataclass(frozen=True)
class Server:
    """An API. `title` is for messages. `url` has a name of its certificate, and `address` avoids the need for DNS."""

    title: str
    url: str
    address: str
    ca_file: Path
    token_file: Path


class _Connection(HTTPConnection):
    sock: socket.socket

    def __init__(self, server: Server) -> None:
        super().__init__(urlsplit(server.url).netloc)
        self.server, self.used_at = server, time.monotonic()

    def prepare(self, seconds: float) -> None:
        if not self.sock:
            self.connect()
        self.sock.settimeout(seconds)

    def connect(self) -> None:
        self.sock = self._plain_socket() if self.server.url.startswith("http://") else self._verified_socket()

    def _plain_socket(self) -> socket.socket:
        plain = socket.create_connection((self.server.address, self.port), time_limit_seconds.get() / 2)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return plain

    def _verified_socket(self) -> socket.socket:
        authorities: list[str] = _CERTIFICATE.findall(self.server.ca_file.read_text("ascii", "ignore"))
        if not authorities:
            raise SyncError(f"{self.server.ca_file} has no CA certificate for {self.server.title}")
        try:
            return self._tls_socket("\n".join(authorities))
        except ssl.SSLCertVerificationError:
            # Of several CAs with one subject and no key identifiers, OpenSSL tries only the first. Go tries each.
            for authority in authorities if len(authorities) > 1 else ():
                with suppress(ssl.SSLCertVerificationError):
                    return self._tls_socket(authority)
            raise

    def _tls_socket(self, authorities: str) -> socket.socket:
        # Not the default context: from Python 3.13 on, it refuses the CA certificates of some Kubernetes clusters.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_verify_locations(cadata=authorities)
        return context.wrap_socket(self._plain_socket(), server_hostname=self.host)


class Client:
    """The connections to one server. Threads may share it."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self._idle: list[_Connection] = []
        self._lock = Lock()
        # Each thread has its own pause, so that a throttled task holds up no other.
        self._resume_at = ContextVar("resume_at", default=0.0)

    def pause(self, retry_after: object) -> None:
        """Delay this thread's next request by the seconds that the server has asked for, if they are a number."""
        if str(retry_after).isdecimal():
            self._resume_at.set(time.monotonic() + min(int(str(retry_after)), _LONGEST_RETRY_AFTER_SECONDS))

    def call(self, method: str, path: str, body: object = None, *, seconds: float = 0) -> bytes:
        """Return the body of the answer. Raises SyncError."""
        with self.open(method, path, body, seconds=seconds) as response:
            return response.read()

    @contextmanager
    def open(
        self, method: str, path: str, body: object = None, *, seconds: float = 0, accept: str = "application/json"
    ) -> Generator[HTTPResponse]:
        """Yield a successful answer. Raises SyncError, also if the server is silent for `seconds` during the block."""
        time.sleep(max(self._resume_at.get() - time.monotonic(), 0))
        connection, keeps = self._take(), False
        try:
            connection.prepare(max(seconds, time_limit_seconds.get()))
            token = self.server.token_file.read_text("utf-8").strip()
            headers = {"Authorization": f"Bearer {token}", "Accept": accept, "Content-Type": "application/json"}
            connection.request(method, path, None if body is None else encoded(body), headers)
            with connection.getresponse() as response:
                if response.status not in (200, 201):
                    self.pause(response.headers.get("Retry-After"))
                    reason = _reason(response.read())
                    # Another server may know a leader.
                    keeps = response.status < 500
                    raise StatusError(self.server.title, response.status, reason)
                yield response
                keeps = response.isclosed()
        except (OSError, HTTPException) as error:
            self._close_idle(0)
            raise SyncError(f"{self.server.title} does not answer at {self.server.url}: {error}") from None
        finally:
            self._release(connection, keeps=keeps)

    def _take(self) -> _Connection:
        self._close_idle(_IDLE_SECONDS)
        with self._lock:
            return self._idle.pop() if self._idle else _Connection(self.server)

    def _release(self, connection: _Connection, *, keeps: bool) -> None:
        if not keeps:
            connection.close()
            return
        with self._lock:
            connection.used_at = time.monotonic()
            self._idle.append(connection)

    def _close_idle(self, seconds: float) -> None:
        with self._lock:
            while self._idle and time.monotonic() - self._idle[0].used_at >= seconds:
                self._idle.pop(0).close()


def encoded(value: object) -> bytes:
    """Return a value as it is sent."""
    return json.dumps(value, separators=(",", ":")).encode()


def _reason(body: bytes) -> str:
    """Return the message of one of Kubernetes' errors, or else the whole text."""
    try:
        return str(json.loads(body)["message"])
    except (ValueError, KeyError, TypeError):
        return body.decode(errors="replace")
