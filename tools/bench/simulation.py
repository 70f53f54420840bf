"""Run simulated_pods.py, and list its pods in EndpointSlices, as Kubernetes would."""

import json
import select
import subprocess
import sys
from collections.abc import Callable, Generator
from contextlib import contextmanager
from dataclasses import asdict
from typing import Any

from consul_cluster.addons.catalog.names import REGISTRATION, pods_service
from consul_cluster.addons.mesh.names import NODE_PREFIX
from consul_cluster.basics.naming import Naming
from tests.support.applications import account, application
from tests.support.consul import Consul
from tests.support.pods import IDLE, running
from tests.support.registrations import registrations
from tests.support.stack import PROJECT_DIR
from tools.bench.simulated_pods import Setup, Streams, identity
from tools.devcluster.faults import container_processes
from tools.devcluster.fleet import cluster_cgroup
from tools.devcluster.local_kubernetes import LocalKubernetes

_SERVICES, _UPSTREAMS, SLICE_ENDPOINTS = 200, 3, 100
_WAIT_SECONDS = 300

Simulation = Callable[[int], Streams]
"""Adds pods up to a number, and waits until each has a stream. Raises TimeoutError."""


@contextmanager
def simulation(cluster: LocalKubernetes, consul: Consul, mesh: Consul) -> Generator[Simulation]:
    """Run the simulation in the network of a pod in the mesh."""
    naming, listed = Naming("consul", consul.namespace), set[int]()
    config = json.loads(consul.kubectl("get", "configmap", naming.of(REGISTRATION), "--output=json"))["data"]
    setup = Setup(config, consul.token, [_registrations(number, naming, mesh) for number in range(_SERVICES)])
    with running(mesh, account("host"), application("host", IDLE, mesh="true")):
        network = f"--net=/proc/{container_processes(cluster, mesh.namespace, 'host', 'main')[0]}/ns/net"
        # The simulation gets as much of a busy machine as one more node.
        node = cluster_cgroup(cluster.fleet.state) / "simulation"
        node.create()
        command = ["prlimit", "--nofile=16384", "nsenter", network, sys.executable, "-m", "tools.bench.simulated_pods"]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, cwd=PROJECT_DIR, env={}, text=True, stdin=pipe, stdout=pipe) as process:

            def settle(count: int) -> Streams:
                for first in {*range(0, count, SLICE_ENDPOINTS)} - listed:
                    mesh.kubectl("create", "--filename=-", stdin=json.dumps(simulated_slice(first, naming)))
                    listed.add(first)
                print(count, file=process.stdin, flush=True)
                answered, _, _ = select.select([*filter(None, [process.stdout])], [], [], _WAIT_SECONDS)
                if not answered or not (line := answered[0].readline()):
                    raise TimeoutError(f"After {_WAIT_SECONDS} s, not all of {count} simulated Envoys have a stream")
                return Streams(**json.loads(line))

            try:
                node.take(process.pid)
                print(json.dumps(asdict(setup)), file=process.stdin, flush=True)
                yield settle
            finally:
                process.kill()


def _registrations(number: int, naming: Naming, mesh: Consul) -> str:
    """Return what the sidecar's own programs make of a pod of this service."""
    upstreams = ",".join(f"service-{(number + step) % _SERVICES}:{9000 + step}" for step in range(1, _UPSTREAMS + 1))
    pod = {"POD_NAME": "@POD@", "POD_UID": "@UID@", "POD_IP": "@IP@", "NODE": f"{naming.of(NODE_PREFIX)}@NODE@"}
    made = registrations(**pod, POD_NAMESPACE=mesh.namespace, SERVICE=f"service-{number}", MESH=upstreams)
    return "\n".join(map(json.dumps, made))


def simulated_slice(first: int, naming: Naming) -> dict[str, Any]:
    """Return the EndpointSlice of the ready pods from the number `first` on."""
    labels = {"kubernetes.io/service-name": pods_service(naming), "service.kubernetes.io/headless": ""}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": f"simulated-{first}", "labels": labels},
        "addressType": "IPv4",
        "endpoints": [
            {
                "addresses": [pod["@IP@"]],
                "nodeName": pod["@NODE@"],
                "conditions": {"ready": True, "serving": True, "terminating": False},
                "targetRef": {"kind": "Pod", "name": pod["@POD@"], "uid": pod["@UID@"]},
            }
            for pod in map(identity, range(first, first + SLICE_ENDPOINTS))
        ],
    }
