"""What a pod tells the kubelet and Prometheus: docs/how-to/addons/monitoring.md, The syncs."""

import math
import socket
from collections.abc import Sequence
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any

from .tasks import Task, Tasks

ALIVE_PATH, READY_PATH, METRICS_PATH = "/livez", "/readyz", "/metrics"

AGE_METRIC = "consul_sync_last_good_round_age_seconds"
ERRORS_METRIC = "consul_sync_errors_total"


def metrics(sync: str, tasks: Sequence[Task]) -> str:
    """Return the metrics of the Deployment `sync`: https://prometheus.io/docs/instrumenting/exposition_formats/."""
    labels = [f'{{sync="{sync}",task="{task.name}"}}' for task in tasks]
    ages = (task.age_seconds for task in tasks)
    lines = [
        f"# HELP {AGE_METRIC} The time after the task's last good round; +Inf until the first.",
        f"# TYPE {AGE_METRIC} gauge",
        *(f"{AGE_METRIC}{own} {_number(age)}" for own, age in zip(labels, ages, strict=True)),
        f"# HELP {ERRORS_METRIC} The task's failed rounds.",
        f"# TYPE {ERRORS_METRIC} counter",
        *(f"{ERRORS_METRIC}{own} {task.errors}" for own, task in zip(labels, tasks, strict=True)),
    ]
    return "".join(f"{line}\n" for line in lines)


def _number(value: float) -> str:
    return "+Inf" if math.isinf(value) else f"{value:.3f}"


def answer(path: str, sync: str, tasks: Sequence[Task]) -> tuple[int, str]:
    """Return the status and the text for a path."""
    if path == METRICS_PATH:
        return 200, metrics(sync, tasks)
    if path == ALIVE_PATH:
        return 200, "alive\n"
    if path == READY_PATH:
        failing = [task.name for task in tasks if task.decides_readiness and not task.works]
        return (503, f"not up to date: {', '.join(failing)}\n") if failing else (200, "ready\n")
    return 404, f"known paths: {ALIVE_PATH}, {READY_PATH}, {METRICS_PATH}\n"


def serve(host: str, port: int, sync: str, tasks: Tasks) -> None:
    """Answer requests until the process ends; without `host`, at all addresses."""

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            status, text = answer(self.path.partition("?")[0], sync, [*tasks.all])
            self.send_response(status)
            self.send_header("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
            self.send_header("Content-Length", str(len(text.encode())))
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, format: str, *args: Any) -> None:
            """Keep probes out of the log."""

    # Not HTTPServer, which asks DNS for its own name when it starts.
    class Server(ThreadingTCPServer):
        daemon_threads = True

        def handle_error(self, request: Any, client_address: Any) -> None:
            """Keep clients that disconnect out of the log."""

    dual = not host and socket.has_dualstack_ipv6()
    server = Server((host, port), Handler, bind_and_activate=False)
    server.socket.close()
    family = socket.AF_INET6 if dual else socket.AF_INET
    server.socket = socket.create_server((host, port), family=family, dualstack_ipv6=dual)
    server.serve_forever(poll_interval=60)
