"""Find the Consul clusters of a stack in its state.

The state contains every ConsulCluster of the stack, even if the stack exports nothing. Names, namespaces and CA
certificates are not secret in the state, and its secrets stay encrypted.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from consul_cluster.addons.gateways.names import MESH_GATEWAY, TERMINATING_GATEWAY, gateway_name
from consul_cluster.addons.vault_ca.settings import VaultCa
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.terminal import OperationError, run
from consul_cluster.resources.trust.given_ca import given_cas
from consul_cluster.settings.generations import generation_name, generations
from consul_cluster.state.migrations import read_record
from consul_cluster.state.record import Mark, Record
from consul_cluster.state.stack_state import STASH_TYPE

INPUTS = "__inputs"
IGNORED = "__ignoreChanges"
"""The keys under which a recorded object has its declaration, and the paths that Pulumi leaves to others."""

# The key of an encrypted value in the state.
SECRET = "ciphertext"  # noqa: S105 - a key

# The CAs that the program makes are the only resources of this type in a ConsulCluster.
_CA_TYPE = "tls:index/selfSignedCert:SelfSignedCert"

_JOB_TYPE = "kubernetes:batch/v1:Job"
_DEPLOYMENT_TYPE = "kubernetes:apps/v1:Deployment"


@dataclass(frozen=True)
class RecordedCluster:
    """A ConsulCluster of a stack's state.

    `ca_certificates` has the PEM of each generation in `caKeys` by the name of the CA's key; it is empty if the
    stack has not created them yet.
    `settings` are those that the last update declared, whether it succeeded or not.
    `acl_job` is the Job that creates the ACL tokens, as the stack declares it; None if the stack has none.
    `deployments` are the names of its Deployments.
    `objects` are its lasting objects in Kubernetes, as the last update or refresh has seen them.
    """

    naming: Naming
    ca_certificates: Mapping[str, str]
    record: Record = field(default_factory=Record)
    settings: Mapping[str, Any] = field(default_factory=dict[str, Any], compare=False)
    acl_job: Mapping[str, Any] | None = field(default=None, compare=False)
    deployments: Sequence[str] = field(default=(), compare=False)
    objects: Sequence[Mapping[str, Any]] = field(default=(), compare=False, repr=False)

    @property
    def confirmed(self) -> Mark:
        """Return what the last successful update confirmed of every agent."""
        return self.record.mark or Mark()

    @property
    def server_pods(self) -> Sequence[str]:
        """Return the names of the servers' pods."""
        return self.naming.server_pods(self.record.server_replicas)

    @property
    def declared_servers(self) -> Sequence[str]:
        """Return the names of the servers' pods by the settings, which the last update may not have recorded."""
        return self.naming.server_pods(int(self.settings["serverReplicas"]))

    @property
    def peers(self) -> Mapping[str, Mapping[str, Any]]:
        """Return the entries of the setting `peers`."""
        return self.settings.get("peers", {})

    @property
    def vault_ca(self) -> VaultCa:
        """Return the setting `vaultCa`. It can be a secret, which the state hides, only if it has no address."""
        given = self.settings.get("vaultCa", {})
        return VaultCa.model_validate(given if "address" in given else {})

    @property
    def gateways(self) -> list[str]:
        """Return the names of the gateways: those that the settings declare, or whose Deployment exists."""
        single = (
            name for name in (MESH_GATEWAY, TERMINATING_GATEWAY) if gateway_name(self.naming, name) in self.deployments
        )
        return [*single, *self.settings.get("apiGateways", ())]

    def generations(self, setting: str) -> list[int]:
        """Return the generations of a key, by its setting, that the last successful update confirmed of every agent."""
        return self.confirmed.generations[setting]

    @property
    def declared_generations(self) -> Mapping[str, list[int]]:
        """Return the generations of each key, by its setting, that the last update declared."""
        return generations(self.settings)

    @property
    def clients_may_trust_removed_cas(self) -> bool:
        """Return whether the running clients may still trust a CA that was removed."""
        return self.confirmed.clients_restarted_for != self.confirmed.removed_cas

    def __str__(self) -> str:
        """Return the cluster's name and namespace, for messages."""
        return f"{self.naming.name} in the namespace {self.naming.namespace}"


def clusters(exported: Mapping[str, Any]) -> Iterator[RecordedCluster]:
    """Yield the clusters in what `pulumi stack export` prints."""
    # A replaced resource that Pulumi has not deleted yet has the same URN as the new resource.
    resources = [resource for resource in resources_of(exported) if not resource.get("delete")]
    for resource in resources:
        if resource["type"] == COMPONENT_TYPE:
            urn, settings = resource["urn"], Settings.default_values() | resource["inputs"]
            naming = Naming(_name(urn), settings["namespace"])
            children = [child for child in resources if child.get("parent") == urn]
            stashes = _by_name(children, STASH_TYPE).values()
            record = read_record(naming, {stash["urn"]: _public(stash) for stash in stashes})
            if record.later_format:
                raise OperationError(record.later_format)
            certificates = {name: ca["outputs"]["certPem"] for name, ca in _by_name(children, _CA_TYPE).items()}
            yield RecordedCluster(
                naming,
                certificates | _given(naming, settings),
                record,
                settings,
                _by_name(children, _JOB_TYPE).get(naming.acl, {}).get("inputs"),
                [*_by_name(children, _DEPLOYMENT_TYPE)],
                [
                    {**each["outputs"], INPUTS: each["inputs"], IGNORED: each.get("ignoreChanges", ())}
                    for each in filter(_is_lasting, children)
                ],
            )


def _by_name(resources: Sequence[Mapping[str, Any]], type_: str) -> dict[str, Mapping[str, Any]]:
    return {_name(resource["urn"]): resource for resource in resources if resource["type"] == type_}


def _public(stash: Mapping[str, Any]) -> dict[str, Any]:
    """Return the outputs of a Stash without the entries that have an encrypted value, which are then unknown."""
    stored = stash["outputs"]["input"]
    if not isinstance(stored, dict):
        return {"input": stored}
    return {"input": {key: value for key, value in cast("dict[str, Any]", stored).items() if SECRET not in str(value)}}


def _is_lasting(resource: Mapping[str, Any]) -> bool:
    """Return whether a resource is an object that the cluster needs, and whose name is no secret."""
    outputs = resource.get("outputs", {})
    is_own = resource["type"].startswith("kubernetes:") and not resource.get("external")
    metadata = outputs.get("metadata", {})
    identity = (outputs.get("apiVersion"), outputs.get("kind"), metadata.get("name"), metadata.get("namespace", ""))
    named = all(isinstance(each, str) for each in identity)
    return is_own and named and outputs["kind"] not in ("Job", "CertificateRequest")


def resources_of(exported: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the resources in what `pulumi stack export` prints."""
    return exported["deployment"].get("resources") or []


def _given(naming: Naming, inputs: Mapping[str, Any]) -> dict[str, str]:
    """Return the PEM of the user's own CA of each generation in `caKeys`, by the name of the CA's key."""
    given = given_cas(inputs.get("caCertificates", {}), map(int, inputs.get("caKeys", ())))
    return {generation_name(f"{naming.name}-ca", generation): ca.certificate for generation, ca in given.items()}


def _name(urn: str) -> str:
    """Return a resource's name, in which its URN ends: https://www.pulumi.com/docs/iac/concepts/resources/names/#urns"""
    return urn.rpartition("::")[2]


def export(stack: str) -> dict[str, Any]:
    """Return what `pulumi stack export` prints: the stack's state, in which secrets are encrypted."""
    return json.loads(run(["pulumi", "stack", "export", "--non-interactive", "--stack", stack]))


def cluster_of(stack: str, component: str | None, namespace: str | None) -> RecordedCluster:
    """Return the only cluster of a stack with this name and this namespace; None matches any.

    Raises OperationError if no cluster or several clusters match.
    """
    return choose(stack, list(clusters(export(stack))), component, namespace)


def choose(
    stack: str, found: Sequence[RecordedCluster], component: str | None, namespace: str | None
) -> RecordedCluster:
    """Return the only cluster of a stack with this name and this namespace; None matches any.

    Raises OperationError if no cluster or several clusters match.
    """
    if not found:
        raise OperationError(
            f"Stack {stack} has no Consul cluster: create it with pulumi up --stack {stack}, or name another stack. "
            f"If its state is lost: consul-cluster adopt {stack}"
        )
    matching = [
        cluster
        for cluster in found
        if component in (None, cluster.naming.name) and namespace in (None, cluster.naming.namespace)
    ]
    if len(matching) == 1:
        return matching[0]
    problem = "several Consul clusters match" if matching else "no Consul cluster matches"
    raise OperationError(
        f"In stack {stack}, {problem}: choose one with --component and --namespace. The stack has "
        f"{'; '.join(sorted(map(str, found)))}"
    )
