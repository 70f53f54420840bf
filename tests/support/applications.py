"""Applications that register by an annotation, and a watch over their instances and over locks."""

import json
import ssl
import time
from collections import deque
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from http.client import HTTPException, HTTPSConnection
from threading import Event
from typing import Any

from tests.support.consul import Consul, wait_for
from tests.support.load import Forward
from tests.support.pods import pod, running

# The longest time for which the catalog may lack a healthy instance.
ABSENCE_SECONDS = 2

# Healthy while the file exists. It stops at once.
WEB_SERVER = ["sh", "-c", "echo ok >/tmp/health; trap exit TERM; httpd -f -p 8080 -h /tmp & wait"]

# The sessions that each agent gets. Consul's Go library has this TTL.
SESSIONS = {"default": {}, "ttl": {"TTL": "15s"}, "ttl-only": {"TTL": "15s", "NodeChecks": []}}


def account(name: str, **annotations: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "annotations": annotations}}


def application(name: str, command: list[str] = WEB_SERVER, **annotations: str) -> dict[str, Any]:
    """Return a pod with the ServiceAccount of its name, and with annotations `consul-cluster/…`."""
    made = pod(name, command, labels={"app": name})
    made["metadata"]["annotations"] = {f"consul-cluster/{key}": value for key, value in annotations.items()}
    made["spec"] |= {"serviceAccountName": name, "terminationGracePeriodSeconds": 30}
    return made


def workload(kind: str, of: dict[str, Any]) -> dict[str, Any]:
    """Return a Deployment, StatefulSet, DaemonSet, Job or CronJob with a pod as its template."""
    metadata, spec = of["metadata"], of["spec"]
    made = {"kind": kind, "metadata": {"name": metadata["name"]}}
    if kind.endswith("Job"):
        job = {"template": {"metadata": metadata, "spec": spec | {"restartPolicy": "Never"}}}
        cron = {"schedule": "@daily", "jobTemplate": {"spec": job}}
        return made | {"apiVersion": "batch/v1", "spec": job if kind == "Job" else cron}
    template, selector = {"metadata": metadata, "spec": spec}, {"matchLabels": metadata["labels"]}
    return made | {"apiVersion": "apps/v1", "spec": {"template": template, "selector": selector}}


def instances(consul: Consul, service: str, query: str = "passing") -> list[dict[str, Any]]:
    """Return the answer of /v1/health/service."""
    return consul.api(f"health/service/{service}?{query}")


@contextmanager
def on_every_node(namespace: Consul) -> Generator[None]:
    """Run an instance of the service `app` on each node. A drain does not evict them."""
    with running(namespace, account("app"), workload("DaemonSet", application("app", port="8080", check="/health"))):
        yield
    wait_for("end of the pods", lambda: not namespace.objects("pods", "--selector=app=app"))


@dataclass
class Seen:
    """What `watched` has seen: the longest absence of an instance, in seconds, and the locks."""

    absence: float = 0
    locks: dict[str, str] = field(default_factory=dict)
    lost: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        return f"longest absence {self.absence:.1f} s, {len(self.lost)} of {len(self.locks)} locks lost {self.lost}"


@contextmanager
def unharmed(consul: Consul, namespace: Consul) -> Generator[None]:
    """Check that the block ends no lock, and takes no instance out of the catalog for long."""
    with watched(consul, namespace) as seen:
        yield
    print(seen)
    assert seen.absence <= ABSENCE_SECONDS
    assert seen.lost == []


@contextmanager
def watched(consul: Consul, namespace: Consul, except_node: str = "") -> Generator[Seen]:
    """Watch the three instances of `on_every_node`, and hold a lock with each kind of session on each agent."""
    wait_for("three instances", lambda: len(_ids(instances(consul, "app"))) == 3)
    pods = tuple(
        each["metadata"]["name"] for each in namespace.objects("pods") if each["spec"]["nodeName"] != except_node
    )
    expected = {instance for instance in _ids(instances(consul, "app")) if instance.startswith(pods)}
    assert len(expected) == (2 if except_node else 3)
    passing = "health/service/app?passing"
    # A token of its own, which no rotation revokes.
    token = json.loads(consul.consul("acl", "token", "create", "-policy-name=global-management", "-format=json"))
    seen, stop = Seen(), Event()
    with ExitStack() as stack:
        servers = [stack.enter_context(Forward(consul, server)) for server in consul.uids("server")]
        api, catalog, sessions = (
            stack.enter_context(closing(ServersApi(deque(servers), token["SecretID"]))) for _ in range(3)
        )
        folder = f"locks/{time.time_ns()}"
        for agent in consul.uids():
            for kind, session in SESSIONS.items():
                made = api.insist("PUT", "session/create", session | {"Node": agent})["ID"]
                seen.locks[f"{agent}/{kind}"] = made
                api.insist("PUT", f"kv/{folder}/{agent}/{kind}?acquire={made}")
        with ThreadPoolExecutor() as pool:
            absence, renewing = (
                pool.submit(_absence, catalog, passing, expected, stop),
                pool.submit(_renew, sessions, seen, stop),
            )
            try:
                yield seen
                wait_for("return of all instances", lambda: expected <= _ids(api.insist("GET", passing)))
            finally:
                stop.set()
        seen.absence = absence.result()
        renewing.result()
        held = {entry.get("Session") for entry in api.insist("GET", f"kv/{folder}?recurse&consistent")}
        seen.lost = [name for name, session in seen.locks.items() if session not in held]
        for session in seen.locks.values():
            api.insist("PUT", f"session/destroy/{session}")
        api.insist("DELETE", f"kv/{folder}?recurse")


def _ids(found: list[dict[str, Any]]) -> set[str]:
    return {entry["Service"]["ID"] for entry in found}


def _absence(api: "ServersApi", path: str, expected: set[str], stop: Event) -> float:
    """Return the longest time from an answer without an instance to the next answer with it."""
    longest, missing, answers = 0.0, {}, 0
    while not stop.wait(0.1):
        if (found := api.call("GET", path)) is not None:
            now, answers = time.monotonic(), answers + 1
            longest = max([longest, *(now - since for since in missing.values())])
            missing = {name: missing.get(name, now) for name in expected - _ids(found)}
    assert answers > 0
    return longest


def _renew(api: "ServersApi", seen: Seen, stop: Event) -> None:
    while not stop.wait(5):
        for session in seen.locks.values():
            api.call("PUT", f"session/renew/{session}")


@dataclass
class ServersApi:
    """The API of the servers, for one thread. After a call that fails, it uses the next server."""

    servers: deque[Forward]
    token: str = field(repr=False)
    seconds: float = 1.5
    connection: HTTPSConnection | None = None

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Return the answer, or None."""
        if not self.connection:
            trust = ssl._create_unverified_context()  # noqa: S323 - a forwarded port, while the CA may rotate
            self.connection = HTTPSConnection("127.0.0.1", self.servers[0].port, timeout=self.seconds, context=trust)
        try:
            self.connection.request(method, f"/v1/{path}", body and json.dumps(body), {"X-Consul-Token": self.token})
            answer = self.connection.getresponse()
            text = answer.read()
            # A session that has ended is no reason to leave a server that works.
            return None if answer.status == 404 else json.loads(text)
        except (OSError, HTTPException, ValueError):
            self.close()
            self.servers.rotate()
            return None

    def insist(self, method: str, path: str, body: object = None) -> Any:
        return wait_for(f"answer to {path}", lambda: self.call(method, path, body))

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


def sidecar_log(namespace: Consul, name: str) -> str:
    return namespace.kubectl("logs", name, "--all-containers")


def tokens_of(consul: Consul, service: str) -> list[dict[str, Any]]:
    tokens = json.loads(consul.consul("acl", "token", "list", "-format=json"))
    return [
        each for each in tokens if each.get("AuthMethod") and each["ServiceIdentities"] == [{"ServiceName": service}]
    ]


def log_out_dead_pods(consul: Consul) -> str:
    """Run the CronJob that deletes the tokens of dead pods, and return its log."""
    # Not `kubectl create job --from`: the CronJob would own that Job, and delete it when a scheduled run succeeds.
    template = json.loads(consul.kubectl("get", "cronjob/consul-logout", "--output=jsonpath={.spec.jobTemplate}"))
    manifest = template | {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"generateName": "logout-"}}
    job = consul.kubectl("create", "--filename=-", "--output=name", stdin=json.dumps(manifest)).strip()
    try:
        wait_for("end of the Job", lambda: consul.kubectl("get", job, "--output=jsonpath={.status.conditions}"), 180)
        return consul.kubectl("logs", job)
    finally:
        consul.kubectl("delete", job, "--cascade=foreground")
