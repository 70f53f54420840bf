"""A real Envoy accepts the bootstrap that a sidecar writes, and checks the application as the annotation says."""

import json
import re
import socket
import ssl
import subprocess
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Event, Thread

import grpc
import pytest

from consul_cluster import mesh_sidecar
from consul_cluster.mesh.tracing import check_command
from consul_cluster.settings.bootstrap_keys import tracing_in
from tests.support.consul import wait_for
from tests.support.image import image_command
from tests.support.mesh import entries_of
from tests.support.own_ca import ca
from tools import toolchain
from tools.toolchain.envoy_archive import PROGRAM
from tools.toolchain.parts import ENVOY_VERSION


def envoy() -> Path:
    return toolchain.part_folder("envoy") / PROGRAM


def prepared(folder: Path, pod: dict[str, str]) -> list[str | Path]:
    """Write the files of a pod's Envoy, which has no Consul. Return Envoy's command."""
    register, proxy = mesh_sidecar(namespace="consul", image=toolchain.CONSUL_IMAGE).init_containers
    *_, annotations, _, program, template = register["command"]
    environment = {each["name"]: each.get("value", "") for each in register["env"]}
    environment |= {"SERVICE": "123", "POD_IP": "10.0.0.1", "PORT": "80", "PWD": str(folder)} | pod
    jq = [*image_command("jq"), "--null-input"]
    inputs = (
        subprocess.check_output([*jq, "--arg", "role", "mesh", annotations], env=environment)
        + b'{"Node": {"Datacenter": "dc1"}}'
    )
    named = {"file": "envoy", "proxy": "web-1", "ca": "", "header": ""}
    options = [word for name, value in named.items() for word in ("--arg", name, value)]
    command = [*jq, *options, "--argjson", "template", template, program]
    (folder / "envoy.yaml").write_bytes(subprocess.check_output(command, input=inputs, env=environment))
    for name in ("client.yaml", "xds.yaml", "ca.yaml"):
        (folder / name).write_text("resources: []")
    return [envoy(), *proxy["command"][1:]]


def publish(file: Path, kind: str, resource: dict[str, object]) -> None:
    file.write_text(json.dumps({"resources": [{"@type": f"type.googleapis.com/envoy.{kind}", **resource}]}))


@contextmanager
def running(command: list[str | Path], folder: Path) -> Generator[None]:
    with subprocess.Popen(command, cwd=folder) as process:
        try:
            yield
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
        {"POD_IP": "fd00::1"},
        *({"CHECK": check} for check in ("http", ':81/a"b#c?d=@E@', "https:443/a", "grpc", "gRPC:81/shop.Cart")),
        {"POD_IP": "fd00::1", "CONTAINERS": probed(httpGet={"port": 81}, successThreshold=2)},
        {"CONTAINERS": probed(httpGet={"port": 80, "httpHeaders": [{"name": "Cookie", "value": "a=100%"}]})},
        {"CONTAINERS": probed(grpc={"port": 81})},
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


def test_a_check_of_a_client_that_is_gone_fails_before_one_of_a_busy_client(tmp_path: Path) -> None:
    """A client is gone if it answers no packet, like a socket whose queue is full. A busy one accepts connections."""

    def failures() -> str:
        return shown(tmp_path, "stats", "cluster.client.health_check.failure: ")

    with socket.create_server(("127.0.0.1", 0), backlog=0) as gone, socket.create_server(("127.0.0.1", 0)) as busy:
        addresses = [{"address": "127.0.0.1", "port_value": each.getsockname()[1]} for each in (gone, busy)]
        hosts = [{"endpoint": {"address": {"socket_address": address}}} for address in addresses]
        clients = {"cluster_name": "client", "endpoints": [{"lb_endpoints": hosts}]}
        secret = {"name": "ca", "validation_context": {"trusted_ca": {"inline_string": ca("consul").pem}}}
        command = prepared(tmp_path, {"POD_IP": "127.0.0.1", "STATUS_PORT": "0"})
        publish(tmp_path / "client.yaml", "config.endpoint.v3.ClusterLoadAssignment", clients)
        publish(tmp_path / "ca.yaml", "extensions.transport_sockets.tls.v3.Secret", secret)
        with socket.create_connection(gone.getsockname()), running(command, tmp_path):
            wait_for("failed check", lambda: failures() > "0")
            flags = shown(tmp_path, "clusters", "client::.*::health_flags::")
            assert "/failed_active_hc" in flags
            assert "active_hc_timeout" not in flags
            assert failures() == "1"
