"""What the kubelets say that containers use."""

import re
import time
from typing import NamedTuple

from tests.support.consul import Consul, wait_for

_SAMPLE = re.compile(
    r'^container_(cpu|memory)_\w+\{container="(.+?)",namespace="(.+?)",pod="(.+?)"\} (\S+) (\d+)$', re.M
)


class Usage(NamedTuple):
    """A container's processor time so far, and its working set, at a time."""

    seconds: float
    mib: float
    at: float

    def rate_since(self, before: "Usage") -> float:
        """Return the processor time in ms/s."""
        return (self.seconds - before.seconds) * 1000 / (self.at - before.at)


def usage(namespace: Consul, container: str) -> dict[str, Usage]:
    """Return the kubelets' last figures, by pod, for the containers whose name begins with `container`."""
    paths = (f"/api/v1/nodes/{node}/proxy/metrics/resource" for node in namespace.nodes())
    found = {
        (pod, what): (float(value), int(at) / 1000)
        for path in paths
        for what, name, place, pod, value, at in _SAMPLE.findall(namespace.kubectl("get", "--raw", path))
        if place == namespace.namespace and name.startswith(container)
    }
    return {
        pod: Usage(seconds, found[pod, "memory"][0] / 2**20, at)
        for (pod, what), (seconds, at) in found.items()
        if what == "cpu" and (pod, "memory") in found
    }


def next_usage(namespace: Consul, container: str) -> dict[str, Usage]:
    """Return figures that the kubelets measure after this call."""
    asked = time.time()

    def measured() -> dict[str, Usage]:
        found = usage(namespace, container)
        return found if all(each.at > asked for each in found.values()) else {}

    return wait_for("new figures of the kubelets", measured)
