"""What every sync does when its pod starts.

Its environment variables:
  SYNC_NAME, SYNC_CONFIG  the name of its Deployment, and its `Config` as JSON
  CONSUL_HTTP_ADDR, CONSUL_CACERT, CONSUL_HTTP_TOKEN_FILE  as for the command `consul`
  CONSUL_ADDRESS  the IP address of the Service in CONSUL_HTTP_ADDR
  KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT, ACCOUNT_DIR  Kubernetes' API, and the folder with its token and CA
  HEALTH_PORT, HEALTH_HOST  where it serves its health and its metrics; by default at all addresses
"""

import json
import logging
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple, TypeVar

from . import health
from .client import Client, Server
from .consul import Consul
from .tasks import Tasks

Config = TypeVar("Config")


class Pod(NamedTuple):
    """What a sync works with."""

    consul: Consul
    kubernetes: Client
    tasks: Tasks


def bracketed(address: str) -> str:
    """Return an IP address as the host of a URL."""
    return f"[{address}]" if ":" in address else address


def run(config_class: Callable[..., Config], start: Callable[[Config, Pod], None]) -> None:
    """Start a sync's tasks, and serve their health until SIGTERM."""
    # No write needs a clean-up, so nothing waits for the threads.
    signal.signal(signal.SIGTERM, lambda _number, _frame: os._exit(0))
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    given, tasks = os.environ, Tasks()
    files = Path(given["CONSUL_CACERT"]), Path(given["CONSUL_HTTP_TOKEN_FILE"])
    consul = Server("Consul", given["CONSUL_HTTP_ADDR"], given["CONSUL_ADDRESS"], *files)
    host, account = given["KUBERNETES_SERVICE_HOST"], Path(given["ACCOUNT_DIR"])
    url = f"https://{bracketed(host)}:{given['KUBERNETES_SERVICE_PORT']}"
    kubernetes = Server("Kubernetes", url, host, account / "ca.crt", account / "token")
    start(config_class(**json.loads(given["SYNC_CONFIG"])), Pod(Consul(Client(consul)), Client(kubernetes), tasks))
    health.serve(given.get("HEALTH_HOST", ""), int(given["HEALTH_PORT"]), given["SYNC_NAME"], tasks)
