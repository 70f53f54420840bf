"""A real Envoy accepts the bootstrap that a sidecar writes, and checks the application as the annotation says."""

import json
import re
import socket
import ssl
import subprocess
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Event, Thread

import grpc
import pytest

from consul_cluster import mesh_sidecar
from consul_cluster.addons.mesh.bootstrap_keys import tracing_in
from consul_cluster.addons.mesh.tracing import check_command
from tests.support.consul import wait_for
from tests.support.dev_agent import free_ports
from tests.support.gateways import tls_secret
from tests.support.image import image_command
from tests.support.mesh import entries_of
from tests.support.own_ca import ca
from tools import toolchain
from tools.toolchain.envoy_archive import PROGRAM
from tools.toolchain.parts import ENVOY_VERSION


def envoy() -> Path:
    return toolchain.part_folder("envoy") / PROGRAM


def prepared(folder: Path, pod: dict[str, str], trusted: str = "") -> list[str | Path]:
    """Write the files of a pod's Envoy, which has no Consul. Return Envoy's command."""
    register, proxy = mesh_sidecar(namespace="consul", image=toolchain.CONSUL_IMAGE).init_containers
    *_, annotations, _, program, template = register["command"]
    environment = {each["name"]: each.get("value", "") for each in register["env"]}
    environment |= {"SERVICE": "123", "POD_IP": "10.0.0.1", "PORT": "80", "PWD": str(folder), "MESH_LABEL": "true"}
    environment |= {"GRPC_PORT": str(free_ports(1)[0])} | pod
    (folder / "pressure").write_text("0")
    jq = [*image_command("jq"), "--null-input"]
    config = {"data": {"datacenter": "dc1", "servers": "127.0.0.1", "ca.pem": trusted or ca("consul").pem}}
    inputs = json.dumps(config).encode()
    inputs += subprocess.check_output([*jq, "--argjson", "interval", "1", annotations], env=environment)
    for file in ("envoy", "xds", "ca"):
        named = {"file": file, "proxy": "web-1", "header": "X-Consul-Token: own\n"}
        options = [word for name, value in named.items() for word in ("--arg", name, value)]
        command = [*jq, *options, "--argjson", "template", template, program]
        (folder / f"{file}.yaml").write_bytes(subprocess.check_output(command, input=inputs, env=environment))
    return [envoy(), *proxy["command"][1:]]


@contextmanager
def running(command: list[str | Path], folder: Path) -> Generator[subprocess.Popen]:
    with subprocess.Popen(command, cwd=folder) as process:
        try:
            yield process
        finally:
            process.kill()


def shown(folder: Path, page: str, start: str) -> str:
    """Return the rest of the lines of a page of Envoy's admin interface that start with this pattern."""
    ask = ["curl", "--silent", "--unix-socket", "admin.sock", f"http://envoy/{page}"]
    said = subprocess.run(ask, cwd=folder, capture_output=True, text=True, check=False).stdout
    return " ".join(re.findall(f"^{start}(.*)", said, re.MULTILINE))


def probed(**probe: object) -> str:
    return json.dumps([{"name": "web", "readinessProbe": probe}])


def test_the_image_of_the_tests_has_the_version_of_its_envoy() -> None:
    assert f"/{ENVOY_VERSION}/" in subprocess.check_output([envoy(), "--version"], text=True)


@pytest.mark.parametrize(
    "pod",
    [
        {"PORT": ""},
        {"PORT": "", "MESH_LABEL": ""},
        {"POD_IP": "fd00::1"},
        *({"CHECK": check} for check in ("http", ':81/a"b#c?d=@E@', "https:443/a", "grpc", "gRPC:81/shop.Cart")),
        {"POD_IP": "fd00::1", "CHECK": "/", "CONTAINERS": probed(httpGet={"port": 81}, successThreshold=2)},
        {
            "CHECK": "/",
            "CONTAINERS": probed(httpGet={"port": 80, "httpHeaders": [{"name": "Cookie", "value": "a=100%"}]}),
        },
        {"CHECK": "grpc:81", "CONTAINERS": probed(grpc={"port": 81})},
    ],
    ids=str,
)
def test_envoy_accepts_the_bootstrap(tmp_path: Path, pod: dict[str, str]) -> None:
    command = [*prepared(tmp_path, pod), "--mode", "validate"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert said.stdout == "configuration 'envoy.yaml' OK\n", said.stderr


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ("", "", "configuration '' OK"),
        ("shared_span_context", "shared_spans", "shared_spans"),
        ('"name": "collector"', '"name": "admin"', "duplicate cluster 'admin'"),
        ('"collector_cluster": "collector"', '"collector_cluster": "other"', "unknown cluster 'other'"),
        ('"value": 100', '"value": 200', "RandomSampling"),
    ],
)
def test_envoy_checks_the_tracing(tmp_path, right, wrong, message):
    config = {key: text.replace(right, wrong) for key, text in entries_of("tracing.md")[0]["Config"].items()}
    command = [envoy(), *check_command(tracing_in(config))[1:]]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert message in said.stdout + said.stderr
    assert bool(said.returncode) is bool(wrong)


@contextmanager
def https_application(healthy: Event, folder: Path, version=ssl.TLSVersion.TLSv1_2) -> Generator[int]:
    """Serve /health with a certificate that nobody trusts. Yield the port."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_error(HTTPStatus.OK if healthy.is_set() and self.path == "/health" else HTTPStatus.NOT_FOUND)

    own, context = ca("application"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = context.maximum_version = version
    (folder / "own.pem").write_text(own.pem + own.key)
    context.load_cert_chain(folder / "own.pem")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


@contextmanager
def grpc_application(healthy: Event, _folder: Path) -> Generator[int]:
    """Serve https://github.com/grpc/grpc/blob/master/doc/health-checking.md for shop.Cart. Yield the port."""

    def check(request: bytes, _context: object) -> bytes:
        serving, not_serving = b"\x08\x01", b"\x08\x02"
        return serving if healthy.is_set() and request.endswith(b"\x09shop.Cart") else not_serving

    methods = {"Check": grpc.unary_unary_rpc_method_handler(check)}
    server = grpc.server(ThreadPoolExecutor(), [grpc.method_handlers_generic_handler("grpc.health.v1.Health", methods)])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield port
    server.stop(None)


@pytest.mark.parametrize(
    ("check", "application"),
    [
        ("https/health", https_application),
        ("https/health", partial(https_application, version=ssl.TLSVersion.TLSv1_3)),
        ("grpc/shop.Cart", grpc_application),
    ],
)
def test_envoy_follows_the_health_of_the_application(tmp_path: Path, check: str, application) -> None:
    def flags() -> str:
        return shown(tmp_path, "clusters", "application-0::.*::health_flags::")

    healthy = Event()
    with application(healthy, tmp_path) as port:
        command = prepared(tmp_path, {"POD_IP": "127.0.0.1", "STATUS_PORT": "0", "PORT": str(port), "CHECK": check})
        with running(command, tmp_path):
            healthy.set()
            wait_for("healthy application", lambda: flags() == "healthy")
            healthy.clear()
            wait_for("failed check", lambda: flags() == "/failed_active_hc")


def test_envoy_holds_back_only_the_first_answer_of_each_stream(tmp_path: Path) -> None:
    """Consul removes no listener before Envoy has acknowledged the clusters."""
    kind, held = b"type.googleapis.com/envoy.config.cluster.v3.Cluster", []

    def serve(requests, context):
        assert ("x-consul-token", "own") in context.invocation_metadata()
        next(requests)
        for nonce in (b"nonce-1", b"nonce-2"):
            sent = time.monotonic()
            # The fields type_url and nonce of a DeltaDiscoveryResponse.
            yield bytes([4 << 3 | 2, len(kind), *kind, 5 << 3 | 2, len(nonce), *nonce])
            next(request for request in requests if nonce in request)
            held.append(time.monotonic() - sent > 0.95)
        if len(held) == 6:
            # The last stream is open when Envoy stops.
            list(requests)

    methods = {"DeltaAggregatedResources": grpc.stream_stream_rpc_method_handler(serve)}
    handler = grpc.method_handlers_generic_handler("envoy.service.discovery.v3.AggregatedDiscoveryService", methods)
    server, own = grpc.server(ThreadPoolExecutor(), [handler]), tls_secret("own", "consul.consul.svc")["stringData"]
    keys = grpc.ssl_server_credentials([(own["tls.key"].encode(), own["tls.crt"].encode())])
    pod = {"POD_IP": "127.0.0.1", "STATUS_PORT": "0", "PORT": ""}
    pod["GRPC_PORT"] = str(server.add_secure_port("127.0.0.1:0", keys))
    server.start()
    try:
        with running(prepared(tmp_path, pod, own["ca.crt"]), tmp_path) as process:
            wait_for("three streams", lambda: len(held) >= 6, 30)
            process.terminate()
            assert process.wait(10) == 0
    finally:
        server.stop(None)
    assert all(held[::2])
    assert not all(held[1::2])


def test_a_call_reaches_the_port_that_it_names(tmp_path):
    """The upstream's socket is a link to the pod's own, in the place of Consul's listeners. The servers speak first."""
    status, first, second, other = free_ports(4)
    pod = {"POD_IP": "127.0.0.1", "STATUS_PORT": str(status), "PORT": f"a={first}, b={second}"}
    command = prepared(tmp_path, pod | {"UPSTREAMS": f"one:80, db:{other}, db:{second}"})
    bootstrap = json.loads((tmp_path / "envoy.yaml").read_text())
    del bootstrap["dynamic_resources"]
    (tmp_path / "envoy.yaml").write_text(json.dumps(bootstrap))
    (tmp_path / "to-db.sock").symlink_to("ports.sock")
    with ExitStack() as stack:
        for port in (first, second):
            stack.enter_context(
                running(
                    [
                        toolchain.binary("socat"),
                        f"TCP-LISTEN:{port},bind=127.0.0.1,reuseaddr,fork",
                        f"SYSTEM:echo {port}",
                    ],
                    tmp_path,
                )
            )
        stack.enter_context(running(command, tmp_path))
        wait_for("Envoy", lambda: shown(tmp_path, "ready", "LIV"))
        for address, port in (
            (f"TCP:127.0.1.2:{second}", second),
            (f"TCP:127.0.1.2:{other}", first),
            ("UNIX-CONNECT:ports.sock", first),
        ):
            call = [toolchain.binary("socat"), "-u", address, "-"]
            assert int(subprocess.check_output(call, cwd=tmp_path, timeout=20)) == port
        # These callers close their sending side at once. A race would drop most of them.
        for _ in range(50):
            with socket.create_connection(("127.0.1.2", second), timeout=20) as caller:
                caller.shutdown(socket.SHUT_WR)
                assert caller.recv(99) == b"%d\n" % second
