"""Replace the data of one server with that of the leader: docs/how-to/operations/recover.md."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import typer

from consul_cluster.basics.identity import COMPONENT_LABEL, NAME_LABEL
from consul_cluster.basics.kubectl import Object
from consul_cluster.basics.polling import poll
from consul_cluster.basics.quorum import majority
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import CA_CERTIFICATES, Server, agent_container, check_context
from consul_cluster.cli.temporary_pod import temporary_pod
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.consul.agent_config import DATA_DIR, NODE_ID_FILE, VOTER_FILE
from consul_cluster.resources.kubernetes.pod_state import READY, pod_state
from consul_cluster.update.live.findings import by_name
from consul_cluster.update.live.obstacles import obstacles, read_surroundings

# A new server needs about 20 s for each GB of data, and production watches it for a minute.
_VOTE_SECONDS = 900
_POLL_SECONDS = 3
_POLLS_PER_LINE = 5

_OLD_DATA = "old-data-"

# The new data needs room for two files of the Raft log, and for the leader's snapshots. Without the file `voter`, a
# server waits for a leader. So that file moves first: the container may start at any time.
_SET_ASIDE = f"""
cd {DATA_DIR}
[ "$(df -Pk . | tail -n 1 | tr -s ' ' | cut -d ' ' -f 4)" -ge $((2 * 65536 + $2)) ] || {{
    echo 'The disk has no room for new data beside the old. Nothing was changed. Enlarge it, or delete the old data:'
    echo 'docs/how-to/operations/recover.md, Replace the data of one server'
    exit 1
}}
mkdir "$1"
for file in {VOTER_FILE} {NODE_ID_FILE} *; do
    case $file in {_OLD_DATA}* | lost+found) ;; *) [ ! -e "$file" ] || mv "$file" "$1/" ;; esac
done
"""

# Delete the old data, if there is any, and the agent's pod has started with new data. Print something if so.
_FINISH = f"""
set -- {DATA_DIR}/{_OLD_DATA}*
[ ! -e "$1" ] || [ ! -e {VOTER_FILE} ] || {{ rm -r "$@"; echo deleted; }}
"""


def repair_server(stack: str, cluster: RecordedCluster, name: str, *, yes: bool) -> str:
    """Move a server's data aside, restart it, and delete the old data when it votes. Return a summary.

    Raises OperationError unless the other servers have a quorum without it.
    """
    if name not in cluster.server_pods:
        raise OperationError(f"Stack {stack} has no server {name}; it has {', '.join(cluster.server_pods)}")
    server = Server(cluster.naming, name, timeout_seconds=60)
    pod = _pod(server)
    template = _check_new_pod(server, pod)["spec"]["template"]
    other = _check_others(stack, cluster, server)
    if pod_state(pod) == READY and server.run(_FINISH):
        return f"An earlier repair of {name} was interrupted. The server votes, so its old data is deleted now"
    if not yes:
        typer.confirm(f"Replace the data of {name} with that of the leader?", abort=True)
    role, folder = cluster.naming.of("repair"), f"{_OLD_DATA}{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
    snapshots_kib = other.run(f"du -sk {DATA_DIR}/raft/snapshots").split()[0]
    print(f"Starting a pod with the volume of {name}", flush=True)
    with temporary_pod(server, role, repair_pod(pod, template, role)) as helper:
        if other.leader().pod == name:
            other.run("consul operator raft transfer-leader")
        # The question and the start of the pod have taken time.
        _check_others(stack, cluster, server)
        helper.run(_SET_ASIDE, folder, snapshots_kib)
    print(f"The old data is in {DATA_DIR}/{folder}. Restarting {name}", flush=True)
    server.kubectl("delete", "pod", name, "--wait=false", "--ignore-not-found")
    _wait_for_vote(stack, server, pod["metadata"]["uid"], folder)
    server.run(_FINISH)
    return f"{name} votes again, and has the data of the leader. Its old data is deleted"


def quorum_problem(name: str, members: Sequence[Mapping[str, Any]], ready: Sequence[str]) -> str:
    """Return why the server `name` must keep its data; an empty string if the others have a quorum and the data. Pure.

    `members` are autopilot's servers: a healthy one has the leader's log. It notices a dead server late, so the
    server's pod must be `ready` too.
    """
    voters = [each for each in members if each["Status"] in ("leader", "voter")]
    healthy = [each["Name"] for each in voters if each["Healthy"] and each["Name"] in {*ready} - {name}]
    if len(healthy) >= majority(len(voters)):
        return ""
    return (
        f"Without {name}, {len(healthy)} of {len(voters)} voters are healthy and have the data, and a quorum needs "
        f"{majority(len(voters))}"
    )


def repair_pod(pod: Object, template: Object, role: str) -> dict[str, Any]:
    """Return the template of a pod with only the data volume of a server, on its node. Pure.

    It has the metadata of the servers' `template`, except for the labels by which Services and the StatefulSet select
    servers. It requests little, because the node may have no room for a second server.
    """
    agent, spec = agent_container(pod), pod["spec"]
    (mount,) = [each for each in agent["volumeMounts"] if each["mountPath"] == DATA_DIR]
    labels = template["metadata"]["labels"] | {NAME_LABEL: role, COMPONENT_LABEL: "repair"}
    small = {"cpu": "50m", "memory": "64Mi", "ephemeral-storage": "16Mi"}
    container = {
        **{key: agent[key] for key in ("image", "securityContext")},
        "env": [{"name": "POD_NAME", "value": pod["metadata"]["name"]}],
        "volumeMounts": [mount],
        "resources": {"requests": small, "limits": small | {"cpu": "200m"}},
    }
    kept = ("nodeName", "securityContext", "tolerations", "imagePullSecrets", "serviceAccountName", "priorityClassName")
    return {
        "metadata": {**template["metadata"], "labels": labels},
        "spec": {
            **{key: spec[key] for key in kept if key in spec},
            "automountServiceAccountToken": False,
            "containers": [container],
            "volumes": [each for each in spec["volumes"] if each["name"] == mount["name"]],
        },
    }


def _pod(server: Server) -> Object:
    """Return the server's pod; an empty map if there is none."""
    return next(iter(server.objects("pods", f"--field-selector=metadata.name={server.pod}")), dict[str, Any]())


def _check_new_pod(server: Server, pod: Object) -> Object:
    """Return the servers' StatefulSet. Raises OperationError if it could not replace the server's pod."""
    if "nodeName" not in pod.get("spec", ()):
        raise OperationError(
            f"The pod {server.pod} is on no node in kubectl's current context ({pod_state(pod or None)}), so its data "
            "is not the cause. Nothing was changed"
        )
    if not (servers := by_name(server.objects("statefulsets"), "StatefulSet").get(server.naming.name)):
        raise OperationError(f"The StatefulSet {server.naming.name} is missing: run pulumi up --refresh first")
    found = obstacles(servers, read_surroundings(server.kubernetes, servers, servers))
    if certain := [each.text for each in found if each.certain and each.server in ("", server.pod)]:
        raise OperationError("\n".join([f"A new pod of {server.pod} could not start. Nothing was changed.", *certain]))
    return servers


def _check_others(stack: str, cluster: RecordedCluster, server: Server) -> Server:
    """Return another server that is ready. Raises OperationError unless the others have a quorum and the data."""
    pods = by_name(server.objects("pods", f"--selector={COMPONENT_LABEL}=server"), "Pod")
    ready = [name for name in cluster.server_pods if name != server.pod and pod_state(pods.get(name)) == READY]
    problem = f"No other server is ready, so only {server.pod} may have the data"
    if ready:
        other = replace(server, pod=ready[0])
        check_context(stack, cluster, other.run(CA_CERTIFICATES))
        members = [*other.call("operator/autopilot/state")["Servers"].values()]
        if not (problem := quorum_problem(server.pod, members, ready)):
            return other
    raise OperationError(
        f"{problem}. Nothing was changed. Bring the other servers back first: see consul-cluster status {stack}. If "
        "their data is lost too, see docs/how-to/operations/recover.md, Recover from lost disks"
    )


def _wait_for_vote(stack: str, server: Server, old_uid: str, folder: str) -> None:
    """Wait until the new pod is ready. Its startup probe demands a vote, and the leader's log."""
    for number, _ in enumerate(poll(_VOTE_SECONDS, _POLL_SECONDS)):
        pod = _pod(server)
        state = pod_state(pod or None)
        if state == READY and pod["metadata"]["uid"] != old_uid:
            return
        if number % _POLLS_PER_LINE == 0:
            print(f"Waiting until {server.pod} votes. Its pod: {state}", flush=True)
    raise OperationError(
        f"{server.pod} does not vote after {_VOTE_SECONDS} s: see consul-cluster status {stack}. Its old data is still "
        f"in {DATA_DIR}/{folder}"
    )
