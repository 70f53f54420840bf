"""Watches and requests against an API on the loopback that fails in ways that a real one cannot be made to."""

import json
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from types import SimpleNamespace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec

from consul_cluster.addons.syncs.program import client, kubernetes
from consul_cluster.addons.syncs.program.client import Client, Server, StatusError, SyncError
from consul_cluster.addons.syncs.program.kubernetes import SERVICES, Name, Watch
from consul_cluster.addons.syncs.program.tasks import Task
from tests.support.own_ca import DAY, NOW, Ca, ca


def event(kind, **fields):
    return json.dumps({"type": kind, "object": fields}) + "\n"


class Api(BaseHTTPRequestHandler):
    """Each list has a newer version of the Service `web`. Any other request gets the server's `answer`."""

    def do_GET(self):
        status, headers, body = self.server.answer
        if "limit=" in self.path:
            self.server.lists += 1
            metadata = {"namespace": "shop", "name": "web", "resourceVersion": str(self.server.lists)}
            status, headers, body = 200, {}, json.dumps({"metadata": metadata, "items": [{"metadata": metadata}]})
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format, *args):
        pass


@pytest.fixture
def serve(tmp_path):
    """Return a function that starts an API, and returns it with a client. With a `leaf`, it uses TLS."""

    def serve(leaf=None, trusted=()):
        api = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Api))
        api.answer, api.lists = (200, {}, "fine"), 0
        if leaf:
            (tmp_path / "leaf").write_text(leaf.pem + leaf.key)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tmp_path / "leaf")
            api.socket = context.wrap_socket(api.socket, server_side=True)
        Thread(target=api.serve_forever, args=(0.01,)).start()
        stack.callback(api.shutdown)
        (tmp_path / "ca").write_text("".join(f"# Zürich\n{authority.pem}" for authority in trusted), "utf-8")
        (tmp_path / "token").write_text("token")
        url = f"{'https' if leaf else 'http'}://api.test:{api.server_port}"
        connected = Client(Server("Kubernetes", url, "127.0.0.1", tmp_path / "ca", tmp_path / "token"))
        stack.callback(connected._close_idle, 0)
        return api, connected

    with ExitStack() as stack:
        yield serve


@pytest.fixture
def pauses(monkeypatch):
    """Stop the clock, and return the list of the client's pauses, which take no time."""
    pauses = []
    clock = SimpleNamespace(monotonic=lambda: 0, sleep=lambda seconds: seconds and pauses.append(seconds))
    for module in (client, kubernetes):
        monkeypatch.setattr(module, "time", clock)
    return pauses


class Followed:
    """A watch whose steps the test makes, in place of the task's thread."""

    def __init__(self, connected):
        self.watch = Watch(connected, SERVICES, ["shop"], lambda found: found["metadata"]["resourceVersion"])
        self.task = Task("Watch", decides_readiness=True)

    def make_steps(self, count):
        for _ in range(count):
            try:
                self.watch._follow(self.task.succeed)
            except Exception as error:
                self.task.fail(error)
            else:
                self.task.succeed()


@pytest.mark.usefixtures("pauses")
@pytest.mark.parametrize(
    ("body", "lists"),
    [(event("ERROR", code=500), 4), (event("ERROR", code=410), 4), ("", 4), (event("ERROR", code=429), 1), ("{", 1)],
    ids=["error", "a new version has expired", "no event", "too many requests", "half an event"],
)
def test_a_watch_that_keeps_failing_is_no_success_and_lists_again(serve, body, lists):
    api, connected = serve()
    api.answer, followed = (200, {}, body), Followed(connected)
    followed.make_steps(4)
    assert (followed.task.failures, followed.watch.peek(Name("shop", "web"))) == (4, str(lists))
    api.answer = 200, {}, event("BOOKMARK", metadata={"resourceVersion": "9"})
    followed.make_steps(1)
    assert followed.task.works


def test_an_old_version_that_expires_is_no_failure(serve):
    api, connected = serve()
    followed = Followed(connected)
    for number in (7, 0, 8):
        body = event("BOOKMARK", metadata={"resourceVersion": str(number)}) if number else event("ERROR", code=410)
        api.answer = 200, {}, body
        followed.make_steps(1)
    assert (followed.task.errors, api.lists) == (0, 2)


@pytest.mark.parametrize(
    ("status", "retry_after", "expected"),
    [(429, "30", [30]), (503, "2", [2]), (429, "86400", [60]), (429, "-1", []), (429, "tomorrow", [])],
)
def test_only_the_throttled_thread_waits_as_long_as_the_server_asks(serve, pauses, status, retry_after, expected):
    api, connected = serve()
    api.answer = status, {"Retry-After": retry_after}, ""
    with pytest.raises(StatusError):
        connected.call("GET", "/")
    api.answer = 200, {}, "fine"
    with ThreadPoolExecutor() as others:
        assert (others.submit(connected.call, "GET", "/").result(), pauses) == (b"fine", [])
    assert (connected.call("GET", "/"), pauses) == (b"fine", expected)


def test_a_watch_waits_as_long_as_its_error_asks(serve, pauses):
    api, connected = serve()
    api.answer = 200, {}, event("ERROR", code=429, details={"retryAfterSeconds": 30})
    Followed(connected).make_steps(2)
    assert pauses == [30]


def leaf_of(signer, host="api.test"):
    """Return a server's certificate without key identifiers, as old clusters have it."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name.from_rfc4514_string("CN=kube-apiserver")
    builder = x509.CertificateBuilder(signer.certificate.subject, subject, key.public_key(), 1, NOW - DAY, NOW + DAY)
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
    return Ca(builder.sign(signer.private, hashes.SHA256()), key)


OLD, NEW, FOREIGN = (ca("kubernetes", None) for _ in range(3))


@pytest.mark.parametrize("signer", [OLD, NEW], ids=["first", "second"])
def test_each_of_two_cas_with_one_subject_is_trusted(serve, signer):
    assert serve(leaf_of(signer), [OLD, NEW])[1].call("GET", "/") == b"fine"


@pytest.mark.parametrize(
    ("leaf", "trusted", "reason"),
    [
        (leaf_of(FOREIGN), [OLD, NEW], "CERTIFICATE_VERIFY_FAILED"),
        (leaf_of(NEW, "other.test"), [OLD, NEW], "CERTIFICATE_VERIFY_FAILED"),
        (leaf_of(NEW), [], "has no CA certificate"),
    ],
    ids=["another CA", "another name", "no CA"],
)
def test_no_other_server_is_trusted(serve, leaf, trusted, reason):
    with pytest.raises(SyncError, match=reason):
        serve(leaf, trusted)[1].call("GET", "/")
