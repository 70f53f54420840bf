"""The hook before a server's stop, with real connections, and a fake `curl` and `sleep`."""

import socket
from contextlib import ExitStack

import pytest

from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import run_in_image
from tests.support.scripts import write_program


@pytest.mark.parametrize(
    ("envoys", "deadlocked", "seconds"), [(19, False, 0), (45, False, 2), (650, False, 30), (45, True, 0)]
)
def test_a_server_with_many_envoys_serves_on(tmp_path, envoys, deadlocked, seconds):
    write_program(tmp_path, "curl", f"exit {28 if deadlocked else 0}")
    write_program(tmp_path, "sleep", "echo $1")
    with socket.create_server(("127.0.0.1", 0), backlog=envoys) as server, ExitStack() as streams:
        for _ in range(envoys):
            streams.enter_context(socket.create_connection(server.getsockname()))
        pod = {"CONSUL_OWN_GRPC_URL": f"https://127.0.0.1:{server.getsockname()[1]}"}
        assert run_in_image(tmp_path, shell(SCRIPTS / "serve_envoys.sh"), pod) == (0, f"{seconds}\n")
