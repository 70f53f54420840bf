"""A narrowed intention and the open connections: docs/how-to/addons/intentions.md, Narrow an intention."""

import time
from collections import Counter

from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.mesh import allowing, rules, start
from tests.support.pods import IDLE
from tests.support.services import apply
from tests.support.sites import site

HTTP = {"Kind": "service-defaults", "Name": "web", "Protocol": "http"}
ONLY_WAIT = {"Name": "reader", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/wait"}}]}
HOLDS_SECONDS = 15


def statuses(mesh, path):
    """Make 10 requests at once, each on a new connection to the caller's Envoy."""
    one = f"curl --silent --max-time 30 --output /dev/null --write-out '%{{http_code}}\\n' 127.0.0.1:8001{path}"
    return Counter(mesh.run("reader", "sh", "-c", f"for _ in $(seq 10); do {one} & done; wait").split())


def test_no_forbidden_request_passes_after_15_s_and_long_calls_go_on(mesh):
    def allow(*sources):
        apply(mesh, rules("narrow", HTTP, allowing("web", "reader") | {"Sources": sources}, allowing("db", "web")))

    def narrowings():
        return mesh.kubectl("logs", "web", "--all-containers").count("narrowed")

    def echoes():
        return int(mesh.run("web", "sh", "-c", "grep -c ping /tmp/answers || true"))

    echo = application("db", ["sh", "-c", "trap exit TERM; nc -ll -p 8080 -e cat & wait"], port="8080", mesh="true")
    pods = [echo, site("web", port="http", mesh="db:5432"), application("reader", IDLE, mesh="web:8001")]
    first = rules("narrow", HTTP, allowing("web", "reader"), allowing("db", "web"))
    start(mesh, first, *map(account, ("db", "web", "reader")), *pods)
    wait_for("answers", lambda: statuses(mesh, "/") == {"200": 10})
    mesh.run("web", "sh", "-c", "(while echo ping; do sleep 0.2; done | nc 127.0.0.1 5432) >/tmp/answers 2>&1 &")
    allow(*({"Name": name, "Action": "allow"} for name in ("reader", "other")))
    # These leave 10 idle connections between the Envoys.
    assert statuses(mesh, "/wait/9") == {"200": 10}
    assert narrowings() == 0
    mesh.run("reader", "sh", "-c", "curl --silent 127.0.0.1:8001/wait/14 >/tmp/slow 2>&1 &")
    allow(ONLY_WAIT)
    time.sleep(HOLDS_SECONDS)
    assert statuses(mesh, "/admin") == {"403": 10}
    assert statuses(mesh, "/wait/0") == {"200": 10}
    assert (narrowings(), mesh.run("reader", "sh", "-c", "cat /tmp/slow")) == (1, "web\n")
    before = echoes()
    wait_for("more answers on the TCP connection", lambda: echoes() > before, 10)
