"""The light load that watches an upgrade or a rotation."""

import json
import socket
import ssl
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import replace
from http.client import HTTPException, HTTPSConnection
from threading import Event, Thread

from tests.support.applications import unharmed
from tests.support.mesh import STORES, no_call_fails
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.writes import writes

GATEWAY = "consul-door-gateway"
CALLED = dict.fromkeys(STORES, "127.0.0.1") | {80: f"{GATEWAY}.{E2E_NAMESPACE}.svc.cluster.local"}


@contextmanager
def nothing_is_lost(stack, consul, apps, mesh):
    """Check that the block loses no write, no lock, no instance, and no call in the mesh or through the gateway."""
    # A token of its own, which no rotation revokes.
    token = json.loads(consul.consul("acl", "token", "create", "-policy-name=global-management", "-format=json"))
    consul = replace(consul, token=token["SecretID"])
    with writes(stack, consul), no_call_fails(mesh, CALLED), unharmed(consul, apps):
        yield


@contextmanager
def calling(port: int, trust: ssl.SSLContext) -> Generator[list[str]]:
    """Call the UI through the Ingress in the block, four times a second; yield the list of the calls that fail."""
    failed: list[str] = []
    stop = Event()

    def call() -> None:
        while not stop.wait(0.25):
            connection = HTTPSConnection(str(E2E_DEVELOPMENT["ingressHost"]), port, timeout=5, context=trust)
            try:
                # The host's name need not be known to the system.
                connection.sock = trust.wrap_socket(
                    socket.create_connection(("127.0.0.1", port), 5), server_hostname=connection.host
                )
                connection.request("GET", "/v1/status/leader")
                if connection.getresponse().status != 200:
                    failed.append("no answer")
            except (OSError, HTTPException) as error:
                failed.append(str(error))
            finally:
                connection.close()

    thread = Thread(target=call, daemon=True)
    thread.start()
    try:
        yield failed
    finally:
        stop.set()
        thread.join()
