"""Run `consul` and call Consul's API in the pod of a server, with the management token."""

import json
import shlex
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import IO, Any, Self

from consul_cluster.basics.identity import AGENT, CLIENT, selector
from consul_cluster.basics.kubectl import Input, Kubectl, Object
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.terminal import TIMEOUT_SECONDS, OperationError, kubectl_errors
from consul_cluster.resources.consul.agent_config import (
    CA_CERTIFICATE,
    OWN_URL,
    TLS_DIR,
)
from consul_cluster.resources.kubernetes.scripts import with_library
from consul_cluster.update.live.agent_shell import in_agent

CA_CERTIFICATES = f"cat {TLS_DIR}/{CA_CERTIFICATE}"
"""A script that prints the CA certificates that the server trusts."""

_CALL = 'api --show-error --fail-with-body --max-time 60 --request "$1" ${3:+--data "$3"} "$2"'

# Prints a line for each URL: its answer, or nothing if Consul refuses the call.
_GET_ALL = 'api --fail --max-time 5 --write-out "\\n" "$@" || true'

# The body is the standard input. The answer goes to the standard error only if Consul refuses the call.
_POST_INPUT = """
answer=$(api --show-error --max-time 60 --write-out '%{http_code}' --data-binary @/dev/fd/3 "$1" 3<&0)
case $answer in *200) printf %s "${answer%200}" ;; *) echo "${answer%???}" >&2; exit 1 ;; esac
"""


def agent_container(pod: Mapping[str, Any]) -> dict[str, Any]:
    """Return the agent's container in a pod or a pod template, which may also have sidecars. Pure."""
    containers: list[dict[str, Any]] = pod["spec"]["containers"]
    return next(container for container in containers if container["name"] == AGENT)


def export_lines(variables: Mapping[str, str]) -> str:
    """Return the lines with which a script sets these variables. Pure."""
    return "".join(f"export {name}={shlex.quote(value)}\n" for name, value in variables.items())


RESTART = with_library('rm -f "$STARTS"; kill 1').strip()
"""A script that restarts an agent's container. The health check does not take this for a crash."""


@dataclass(frozen=True)
class Server:
    """A server of a cluster in a context of kubectl: that of the pod `pod`, or the first one.

    A call fails after `timeout_seconds`. Without `context`, the current one is used.
    """

    naming: Naming
    pod: str = ""
    timeout_seconds: int = TIMEOUT_SECONDS
    context: str | None = None
    prefetched: Mapping[str, Any] = field(default_factory=dict[str, Any], repr=False, compare=False)

    def run(self, script: str, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Run a shell script in the pod, with `arguments` as $1, …; return its output or write it to `stdout`."""
        return self.kubectl(*self._exec(script), *arguments, stdin=stdin, stdout=stdout)

    def url(self, path: str) -> str:
        """Return a URL of Consul's API, for programs in the pod."""
        return f"{OWN_URL}/v1/{path}"

    def call(self, path: str, method: str = "GET", body: object = None) -> Any:
        """Call Consul's API and return its answer, https://developer.hashicorp.com/consul/api-docs."""
        if method == "GET" and path in self.prefetched:
            return self.prefetched[path]
        answer = self.run(_CALL, method, self.url(path), *([] if body is None else [json.dumps(body)]))
        return json.loads(answer) if answer else None

    def config_entries(self, *kinds: str) -> list[dict[str, Any]]:
        """Return the config entries of these kinds, also without a leader."""
        return [entry for kind in kinds for entry in self.call(f"config/{kind}?stale")]

    def prefetch(self, *paths: str) -> Self:
        """Return a server whose `call` already has the answers to these paths, from a single `kubectl exec`.

        If a path gets no answer, `call` asks again, and reports the error.
        """
        with suppress(OperationError, ValueError):
            answers = zip(paths, self.run(_GET_ALL, *map(self.url, paths)).splitlines(), strict=True)
            return replace(self, prefetched={path: json.loads(answer) for path, answer in answers if answer})
        return self

    def post_secret(self, path: str, body: object) -> Any:
        """Like `call` with POST, for a body or an answer that no argument and no message may show."""
        return json.loads(self.kubectl(*self._exec(_POST_INPUT), self.url(path), stdin=json.dumps(body).encode()))

    def leader(self) -> Self:
        """Return the server that leads. Raises OperationError if there is none."""
        for peer in self.call("operator/raft/configuration")["Servers"]:
            if peer["Leader"]:
                return replace(self, pod=peer["Node"])
        raise OperationError(
            "No server leads. Wait for an election, or see docs/how-to/operations/recover.md, Replace a lost node"
        )

    def clients(self) -> list[str]:
        """Return the names of the clients' pods."""
        return [pod["metadata"]["name"] for pod in self.objects("pods", selector(self.naming.labels(CLIENT)))]

    def kubectl(self, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Run kubectl in the cluster's namespace, unless an argument names another, and return what it prints."""
        with kubectl_errors(*arguments):
            return self.kubernetes.run("--namespace", self.naming.namespace, *arguments, stdin=stdin, stdout=stdout)

    def objects(self, *arguments: str, stdin: Input = None) -> list[dict[str, Any]]:
        """Return the objects that `kubectl get` finds in the cluster's namespace with these arguments."""
        return json.loads(self.kubectl("get", *arguments, "--output=json", stdin=stdin))["items"]

    def find(self, kind: str, name: str, namespace: str = "") -> Object:
        """Return an object, by default in the cluster's namespace; empty if there is none."""
        other = ["--namespace", namespace] if namespace else []
        return json.loads(self.kubectl(*other, "get", kind, name, "--ignore-not-found", "--output=json") or "{}")

    def create(self, manifest: Mapping[str, Any]) -> str:
        """Create a Kubernetes object and return its kind and name, as kubectl takes them."""
        return self.kubectl("create", "--filename=-", "--output=name", stdin=json.dumps(manifest).encode()).strip()

    def _exec(self, script: str) -> list[str]:
        """Return kubectl's arguments that run a shell script in the pod."""
        return in_agent(self.pod or self.naming.server_pods(1)[0], script)

    @property
    def kubernetes(self) -> Kubectl:
        """Return the client for the server's Kubernetes cluster."""
        return Kubectl({"context": self.context} if self.context else {}, seconds=self.timeout_seconds)


def server_of(stack: str, cluster: RecordedCluster, context: str | None = None) -> Server:
    """Return the first server of a stack's cluster that runs; the context, or the current one, must be its Kubernetes.

    Raises OperationError if the cluster in the context has another CA certificate.
    """
    if not cluster.ca_certificates:
        raise OperationError(
            f"Stack {stack} has not finished creating the Consul cluster {cluster}: run pulumi up --stack {stack}"
        )
    server, trusted = _first_answer(stack, cluster, context)
    check_context(stack, cluster, trusted, context)
    return server


def check_context(stack: str, cluster: RecordedCluster, trusted: str, context: str | None = None) -> None:
    """Raise OperationError if a server that trusts the CA certificates `trusted` does not belong to the cluster."""
    # During a rotation of the CA, the pod's file and the state may differ by one CA.
    if not any(certificate.strip() in trusted for certificate in cluster.ca_certificates.values()):
        how = "--contexts" if context else "kubectl config use-context CONTEXT"
        raise OperationError(
            f"The namespace {cluster.naming.namespace} of {in_words(context)} has another Consul cluster than stack "
            f"{stack}: select the stack's Kubernetes cluster with {how}"
        )


def in_words(context: str | None) -> str:
    """Return what a message calls a context of kubectl. Pure."""
    return f"the context {context}" if context else "kubectl's current context"


def _first_answer(stack: str, cluster: RecordedCluster, context: str | None) -> tuple[Server, str]:
    """Return the first server that runs, and its CA certificates. Raises OperationError if none does."""
    failure = None
    for pod in cluster.server_pods:
        server = Server(cluster.naming, pod, context=context)
        try:
            return server, server.run(CA_CERTIFICATES)
        except OperationError as error:
            failure = error
    raise OperationError(
        f"No server of stack {stack} answers in {in_words(context)}: run consul-cluster status {stack}. {failure}"
    )
