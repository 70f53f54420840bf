"""Tell the pre-flight check which servers will not come back, so that it need not wait for them.

The check's pod may not call Kubernetes. It decides by itself whether the update can go on without these servers.
"""

import asyncio
from collections.abc import Sequence

from consul_cluster.basics.identity import selector
from consul_cluster.basics.kubectl import Kubectl, answer
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.jobs.preflight import STUCK_FILE
from consul_cluster.update.live.findings import stuck_servers

_SECONDS = 2
_LOOKS = 60


async def report_stuck_servers(kubectl: Kubectl, naming: Naming, servers: Sequence[str]) -> None:
    """Keep STUCK_FILE current in the pod of the pre-flight check. If that fails, the check waits for its time limit."""
    for _ in range(_LOOKS):
        await asyncio.sleep(_SECONDS)
        await asyncio.to_thread(answer, _report, kubectl, naming, servers)


def _report(kubectl: Kubectl, naming: Naming, servers: Sequence[str]) -> None:
    text = "".join(f"{line}\n" for line in stuck_servers(servers, kubectl.objects(naming.namespace, "pods")))
    check = selector(naming.workload_labels(naming.preflight))
    for pod in kubectl.objects(naming.namespace, "pods", check, "--field-selector=status.phase=Running"):
        command = ("exec", "--stdin", pod["metadata"]["name"], "--container=script", "--", "sh", "-c", 'cat >"$0"')
        kubectl.run("--namespace", naming.namespace, *command, STUCK_FILE, stdin=text.encode())
