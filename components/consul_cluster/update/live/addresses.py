"""Give agents the addresses that their Services have, after others have created these Services again."""

import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from consul_cluster.basics.kubectl import Kubectl, KubectlError, answer
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.agent_config import address_config, render, stable_client_config
from consul_cluster.resources.kubernetes.pod_state import READY, pod_state
from consul_cluster.update.live.agent_shell import in_agent
from consul_cluster.update.live.findings import Move, by_name

_CALLS_AT_ONCE = 8


def correct_addresses(kubectl: Kubectl, naming: Naming, moves: Sequence[Move]) -> list[str]:
    """Write the new addresses, and delete the pods of the agents that advertise another one. Return their names.

    Nobody can reach such an agent, so its restart takes no vote from the quorum, and all restart at once. The ConfigMap
    alone does not say which they are: somebody may have edited it after their start.
    """
    namespace = naming.namespace
    pods = by_name(kubectl.objects(namespace, "pods", *(move.agent for move in moves), "--ignore-not-found"), "Pod")

    def is_unreachable(move: Move) -> bool:
        said = answer(kubectl.run, "--namespace", namespace, *in_agent(move.agent, "about_agent"))
        if isinstance(said, KubectlError):
            return pod_state(pods[move.agent]) != READY
        return json.loads(said)["Member"]["Addr"] != move.address

    with ThreadPoolExecutor(_CALLS_AT_ONCE) as pool:
        running = [move for move in moves if move.agent in pods]
        wrong = [move.agent for move, found in zip(running, pool.map(is_unreachable, running), strict=True) if found]
    for name in dict.fromkeys(move.config_map for move in moves):
        files = {f"{move.agent}.json": _file(naming, move) for move in moves if move.config_map == name}
        patch = json.dumps({"data": files})
        kubectl.run("--namespace", namespace, "patch", "configmap", name, "--type=merge", f"--patch={patch}")
    delete = ("--namespace", namespace, "delete", "pods", *wrong, "--wait=false", "--ignore-not-found")
    # The next update would find the right addresses, and delete no pod.
    if wrong and isinstance(error := answer(kubectl.run, *delete), KubectlError):
        raise KubectlError(f"{error}. First run kubectl {' '.join(delete)}")
    return wrong


def _file(naming: Naming, move: Move) -> str:
    is_server = move.config_map == naming.addresses
    return render(address_config(move.address) if is_server else stable_client_config(move.agent, move.address))
