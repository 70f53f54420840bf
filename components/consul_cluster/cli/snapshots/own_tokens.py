"""Create the ACL tokens of a cluster again after a restore, and delete those of another cluster."""

from collections.abc import Callable, Generator, Mapping
from contextlib import contextmanager
from typing import Any

from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server
from consul_cluster.cli.temporary_pod import temporary_pod
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.acl_tokens import DESCRIPTION_PREFIX, STEP_REFUSED
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.state.record import USED_VARIABLE, Record, UsedAddOns
from consul_cluster.state.update import Update

# The descriptions that other clusters' management tokens have: that of `consul acl bootstrap`, and that of
# `acl.tokens.master` before Consul 1.11.
_MANAGEMENT = {"Bootstrap Token (Global Management)", "Master Token"}

# Print what the script says only if it fails. A config entry of the snapshot may be in the way of the stack's, and the
# restore must still come to its end.
_RUN_JOB = f'said=$("$@" 2>&1) || {{ status=$?; echo "$said"; [ "$status" = {STEP_REFUSED} ]; }}'

# A Go template that prints the keys of a Secret, without the values.
_KEYS = "{{range $key, $value := .data}}{{$key}} {{end}}"


@contextmanager
def own_tokens(server: Server, cluster: RecordedCluster) -> Generator[Callable[[], None]]:
    """Yield a function that creates the cluster's own tokens and config entries, and deletes another cluster's tokens.

    It runs the script of the ACL Job in a pod that has already started, so nothing that it needs can be missing when
    the data has been replaced. Raises OperationError if the pod does not start.
    """
    if not cluster.record.acl_enabled:
        yield lambda: None
        return
    template = _acl_job(server, cluster)["spec"]["template"]
    container = template["spec"]["containers"][0]
    declared, steps = _declared(server, template), other_steps(server, container)
    with temporary_pod(server, cluster.naming.acl, template) as pod:

        def create() -> None:
            if refused := pod.run(_RUN_JOB, *container["command"]):
                again = f"pulumi up --target-replace '**Job::{cluster.naming.acl}'"
                print(f"warning: the snapshot's entries, queries or CA stay. {refused}Then run {again}", flush=True)
            for step in steps:
                if refused := pod.run(_RUN_JOB, *step):
                    remedy = "This stack declares none: delete them with consul config delete"
                    print(f"warning: the snapshot's entries stay. {refused}{remedy}", flush=True)
            _delete_others(server, declared)

        yield create


def _acl_job(server: Server, cluster: RecordedCluster) -> Mapping[str, Any]:
    """Return the ACL Job as Kubernetes has it, or else as the stack declares it: somebody may delete finished Jobs."""
    if not cluster.acl_job:
        raise OperationError(
            f"The stack has no Job {cluster.naming.acl}, which creates the tokens: run pulumi up. Nothing was changed"
        )
    # The stack's state hides what contains a secret setting.
    return server.find("job", cluster.acl_job["metadata"]["name"]) or cluster.acl_job


def other_steps(server: Server, container: Mapping[str, Any]) -> list[list[str]]:
    """Return the commands that delete a snapshot's data of the add-ons that this cluster has never used.

    The ACL Job lacks their steps. That of an earlier version has all steps, and no list of add-ons.
    """
    variables = {each["name"]: each.get("value", "") for each in container.get("env", ())}
    if USED_VARIABLE not in variables:
        return []
    # They import the providers' SDKs, which takes time.
    from consul_cluster.addons.all_add_ons import AddOns
    from consul_cluster.all_settings import Settings

    agent = server.call("agent/self")
    facts = {
        "image": container["image"],
        "datacenter": agent["Config"]["Datacenter"],
        "server_config": {"peering": {"enabled": agent["DebugConfig"]["PeeringEnabled"]}},
    }
    plain = Settings(environment="development").model_copy(update=facts)
    steps = AddOns().contribute(server.naming, plain, Update(Record(used_add_ons=UsedAddOns(unknown=True)))).acl_steps
    return [
        ["env", *(f"{name}={value}" for name, value in step.environment.items()), *shell(step.program)]
        for step in steps
        if step.add_on not in variables[USED_VARIABLE].split()
    ]


def _declared(server: Server, template: Mapping[str, Any]) -> set[str]:
    """Return the accessor IDs of the tokens that the Job creates: each is the name of a file in its Secret."""
    volumes = {volume["name"]: volume for volume in template["spec"]["volumes"]}
    secret = volumes["tokens"]["secret"]["secretName"]
    keys = server.kubectl("get", "secret", secret, f"--output=go-template={_KEYS}").split()
    return {key.removesuffix(".json") for key in keys}


def _delete_others(server: Server, declared: set[str]) -> None:
    """Delete the tokens of another cluster. The Job's script has deleted the one that a leader created there."""
    own = declared | {server.call("acl/token/self")["AccessorID"]}
    for token in server.call("acl/tokens"):
        if is_cluster_token(token["Description"]) and token["AccessorID"] not in own:
            server.call(f"acl/token/{token['AccessorID']}", "DELETE")


def is_cluster_token(description: str) -> bool:
    """Return whether a token with this description belongs to a cluster itself, and to no program that uses it. Pure.

    The token of `initial_management` is missing here: the ACL Job deletes it, unless it is this cluster's.
    """
    return description in _MANAGEMENT or description.startswith(DESCRIPTION_PREFIX)
