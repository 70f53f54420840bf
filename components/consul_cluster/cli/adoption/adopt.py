"""Recreate the lost state of a stack from the running cluster."""

import json
import tempfile
import uuid
from collections.abc import Generator, Iterable
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import typer

from consul_cluster.basics.identity import COMPONENT_TYPE
from consul_cluster.basics.kubectl import Kubectl, Object
from consul_cluster.cli.adoption import live_values
from consul_cluster.cli.adoption.existing_objects import Resource, existing, has_generated_name
from consul_cluster.cli.adoption.lost_ca import declare_new_ca, trust_new_ca
from consul_cluster.cli.recorded_clusters import RecordedCluster, clusters, export, resources_of
from consul_cluster.cli.rotation.steps import Target
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import OperationError, kubectl_errors, run, run_in_terminal
from consul_cluster.resources.consul.agent_config import RELOAD_MINUTES
from consul_cluster.settings.generations import CA_KEYS
from consul_cluster.state.record import MARK_SUFFIX, Mark
from consul_cluster.state.stack_state import OUTPUTS_TYPE, STASH_TYPE
from consul_cluster.state.update import ADOPTS

_PASSWORD = "random:index/randomPassword:RandomPassword"  # noqa: S105 - a type
_FOLDER = "random:index/randomId:RandomId"
_SERVERS = "kubernetes:apps/v1:StatefulSet"

# A child of the component, as a URN contains it.
_CHILD = f"{COMPONENT_TYPE}$"

# Begins a command that runs Pulumi. The second variable lets it preview the creation of objects that exist:
# https://github.com/pulumi/pulumi-kubernetes/blob/v4.32.0/provider/pkg/await/await.go
_ADOPTING = ("env", f"{ADOPTS}=true", "PULUMI_K8S_UPSERT_EXISTING_OBJECTS=true")

_QUIET = ("--suppress-outputs", "--suppress-progress")

# How the state marks a secret: https://github.com/pulumi/pulumi/blob/v3.280.0/sdk/go/common/resource/sig/sig.go
_SECRET = {"4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270"}


def adopt(target: Target) -> str:
    """Recreate the state of a stack and preview the next update; return what to do next.

    The cluster keeps its gossip keys, tokens and snapshot passwords. If the private key of its CA is lost, declare a
    new CA and make all agents trust both. Change nothing else in Kubernetes.

    Raises OperationError if the state has the cluster, or if a step fails. Then the same command can run again.
    """
    if _is_complete(resources_of(export(target.stack))):
        raise OperationError(f"The state of stack {target.stack} is not lost: it already has a cluster")
    with kubectl_errors("config", "current-context"):
        context = Kubectl().run("config", "current-context").strip()
    print(f"Stack {target.stack} will manage the Consul cluster in the Kubernetes context {context}.")
    print("If the private key of its CA is lost, the settings file gets a new CA, and all agents will trust both.")
    if not target.yes:
        typer.confirm("Continue?", abort=True)
    with _edited_state(target) as resources:
        # An earlier attempt, or a refused update, may have created resources with other keys.
        resources[:] = [resource for resource in resources if _CHILD not in resource["urn"]]
    _create(target, f"{_PASSWORD}::*")
    cluster = _cluster(target)
    naming, server = cluster.naming, Server(cluster.naming)
    kind = cluster.settings.get("clientKind", "StatefulSet")
    servers, clients = server.objects(f"statefulset/{naming.name}", f"{kind}/{naming.clients}")
    ca_keys = declare_new_ca(target, cluster)
    passwords = live_values.passwords(naming, cluster.declared_generations, server.objects("secrets"))
    with _edited_state(target) as resources:
        for name, password in passwords.items():
            _named(resources, _PASSWORD, name)["outputs"]["result"] = {**_SECRET, "plaintext": json.dumps(password)}

    print(f"Creating certificates, and making all agents trust their CA (up to {RELOAD_MINUTES} minutes)", flush=True)
    _create(target, "random:**", "tls:**", f"{STASH_TYPE}::{naming.name}")
    cluster = _cluster(target)
    if cluster.declared_generations[CA_KEYS] != ca_keys:
        raise OperationError(
            f"The program of this stack does not read the settings {CA_KEYS} and caCertificates: set them in the "
            "program as they are in the settings file, and run the command again"
        )
    trust_new_ca(cluster)

    print("Adding the objects in Kubernetes to the state", flush=True)
    with _edited_state(target) as resources:
        record = _named(resources, STASH_TYPE, naming.name)
        found: dict[str, Any] = live_values.record(servers, server.objects("persistentvolumeclaims"))
        if not cluster.settings["storageClass"] and not cluster.settings["storageNodes"]:
            found |= live_values.storage(servers, lambda: server.objects("persistentvolumes"))
        record |= _stashed(record["inputs"]["input"] | found)
        healthy = Mark(cluster.declared_generations).following(cluster.settings) | live_values.confirmed(clients)
        identity = {"urn": f"{record['urn']}{MARK_SUFFIX}", "id": str(uuid.uuid4())}
        resources.append(record | identity | _stashed(healthy))
        if values := live_values.folder(servers, naming.namespace):
            folder = _named(resources, _FOLDER, f"{naming.name}-storage")
            folder |= {"id": values["id"], "outputs": folder["outputs"] | values}
    declared = _declared(target)
    with _edited_state(target) as resources:
        resources += existing(declared, _objects(server, declared), [resource["urn"] for resource in resources])
    run_in_terminal(target.pulumi("refresh", "--yes", "--skip-preview", *_QUIET))
    # Now the stack's outputs also have what Kubernetes has assigned.
    _create(target, f"{OUTPUTS_TYPE}::*")
    run_in_terminal(target.pulumi("preview"))
    if len(ca_keys) == 1:
        return f"The state is complete. Run pulumi up --stack {target.stack}"
    return (
        f"The state is complete. From the next update on, CA {ca_keys[0]} signs. Commit the settings file, and run "
        "pulumi up in the projects that use the output caCertificate, which has both CAs. Then run here:\n"
        f"pulumi up --stack {target.stack}\nconsul-cluster rotate ca {target.stack}"
    )


def _is_complete(resources: Iterable[Resource]) -> bool:
    """Return whether the state has the servers. Without their metadata, an adoption was interrupted."""
    return any(f"{_CHILD}{_SERVERS}::" in each["urn"] and "metadata" in each["outputs"] for each in resources)


def _create(target: Target, *children: str) -> None:
    """Create the component and its `children` (patterns TYPE::NAME), none of which is an object in Kubernetes."""
    patterns = [f"**{COMPONENT_TYPE}::*", *(f"**{_CHILD}{child}" for child in children)]
    targets = [f"--target={pattern}" for pattern in patterns]
    # In the terminal, so that Ctrl-C does not kill Pulumi, which would leave the stack locked.
    run_in_terminal([*_ADOPTING, *target.pulumi("up", "--yes", "--skip-preview", *_QUIET, *targets)])


def _cluster(target: Target) -> RecordedCluster:
    """Return the only cluster of the stack. Raises OperationError if there are several."""
    found = list(clusters(export(target.stack)))
    if len(found) != 1:
        raise OperationError(f"The program declares {len(found)} Consul clusters. This command supports only one")
    return found[0]


@contextmanager
def _edited_state(target: Target) -> Generator[list[Resource]]:
    """Yield the resources of the state, and write back what the block has changed."""
    exported = export(target.stack)
    yield resources_of(exported)
    run(["pulumi", "stack", "import", "--stack", target.stack], json.dumps(exported).encode())


def _named(resources: Iterable[Resource], type_: str, name: str) -> Resource:
    """Return the component's child with this type and name. Raises OperationError if there is none."""
    for resource in resources:
        if resource["urn"].endswith(f"{_CHILD}{type_}::{name}"):
            return resource
    raise OperationError(f"The settings do not declare {name}, which the cluster has: use those of the last update")


def _stashed(value: Any) -> Resource:
    """Return the inputs and outputs of a Stash with this value."""
    return {"inputs": {"input": value}, "outputs": {"input": value, "output": value}}


def _declared(target: Target) -> list[Resource]:
    """Return the component's objects in Kubernetes that an update would create, in its order, with their inputs.

    The preview hides secrets. Its plan has them encrypted.
    """
    with tempfile.TemporaryDirectory() as folder:
        plan = Path(folder, "plan.json")
        command = target.pulumi("preview", "--json", f"--save-plan={plan}")
        preview = json.loads(run([*_ADOPTING, *command]))
        planned = json.loads(plan.read_text())["resourcePlans"]
    return [
        step["newState"] | {"inputs": planned[step["urn"]]["goal"]["inputDiff"]["adds"]}
        for step in preview["steps"]
        if step["op"] == "create" and f"{_CHILD}kubernetes:" in step["urn"]
    ]


def _objects(server: Server, declared: Iterable[Resource]) -> list[Object]:
    """Return the Kubernetes objects that may belong to the resources."""
    inputs = [resource["inputs"] for resource in declared]
    generated = {each["kind"] for each in inputs if has_generated_name(each)}
    named = [{key: each[key] for key in ("apiVersion", "kind", "metadata")} for each in inputs]
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": named}).encode()
    return [
        *server.objects(",".join(sorted(generated)), "--show-managed-fields"),
        # Without the cluster's namespace: those of `clusterDns` are in another one.
        *server.objects("--filename=-", "--namespace=", "--ignore-not-found", "--show-managed-fields", stdin=manifest),
    ]
