"""An application with the habits of ordinary web servers: a readiness endpoint, virtual hosts, slow answers."""

from typing import Any

from tests.support.applications import application
from tests.support.operations import consul_cluster
from tests.support.stack import Stack

# While this file exists, /ready fails.
UNREADY = "/tmp/unready"  # noqa: S108 - in the pod

_ANSWER = rf"""
read -r _ path _ || exit
status="200 OK" host=
while read -r key value && [ ${{#key}} -gt 1 ]; do case $key in [Hh]ost:) host=$value ;; esac; done
case $path in
/ready) if [ -e {UNREADY} ]; then status="503 Busy"; fi ;;
/host) case $host in shop.test*) ;; *) status="400 Unknown Host" ;; esac ;;
/wait/*) sleep ${{path##*/}} ;;
esac
printf "HTTP/1.1 $status\r\nConnection: close\r\n\r\n$HOSTNAME\n"
"""


def site(name: str, probe: dict[str, Any] | None = None, account: str = "", **annotations: str) -> dict[str, Any]:
    """Return a pod that answers with its name at the port `http`, 8080."""
    command = ["sh", "-c", 'trap exit TERM; nc -ll -p 8080 -e sh -c "$0" & wait', _ANSWER]
    made = application(account or name, command, **annotations)
    made["metadata"]["name"] = name
    made["spec"]["containers"][0]["ports"] = [{"name": "http", "containerPort": 8080}]
    if probe:
        made["spec"]["containers"][0]["readinessProbe"] = probe
    return made


def http_probe(path: str, host: str = "") -> dict[str, Any]:
    headers = [{"name": "Host", "value": host}] if host else []
    return {"httpGet": {"path": path, "port": "http", "httpHeaders": headers}, "periodSeconds": 2}


def explained(stack: Stack, *arguments: str, check: bool = True) -> str:
    """Return what `consul-cluster explain` prints. `check` is whether all its steps must succeed."""
    return consul_cluster(stack, "explain", stack.name, *arguments, check=check)
