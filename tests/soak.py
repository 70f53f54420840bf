"""`make soak HOURS=n`: a cluster changes under load, while a random fault hits each change."""

import json
import random
import re
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.support.consul import Consul, ready, wait_for
from tests.support.faults import FAULTS, SETTLE_SECONDS, Scene, all_healthy
from tests.support.load import Load
from tests.support.local_kubernetes import local_kubernetes
from tests.support.operations import consul_cluster, rotate
from tests.support.settings import E2E_DEVELOPMENT, E2E_NAMESPACE
from tests.support.stack import Stack
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes
from tools.toolchain.parts import PREVIOUS_CONSUL_VERSION

FIRST: dict[str, Any] = E2E_DEVELOPMENT | {"image": f"hashicorp/consul:{PREVIOUS_CONSUL_VERSION}"}

# The latest start of a fault, counted from the start of the change. Most changes take longer.
_LATEST_FAULT_SECONDS = 60

# Kubernetes waits up to 5 minutes before it starts a container again that has ended several times.
_RECOVERY_SECONDS = 400

# Until the local Kubernetes has restarted a container, and reports it.
_RESTART_SECONDS = 15

Change = Callable[[Stack, Load], object]


def update(stack: Stack, **changed: Any) -> None:
    stack.read_settings()
    stack.configure(stack.settings | changed)
    stack.up()


def updates(setting: str, *values: Any) -> Change:
    """Return a change: one update for each value of a setting."""

    def change(stack: Stack, _: Load) -> None:
        for value in values:
            update(stack, **{setting: value})

    return change


def rotation(key: str) -> Change:
    return lambda stack, _: consul_cluster(stack, *rotate(stack, key))


def rotation_of_ca(stack: Stack, load: Load) -> None:
    """Rotate the CA. The load trusts the new one before it signs, as other projects do that use the stack's output."""
    stack.read_settings()
    # `consul-cluster rotate` writes a string, so a list means that the first step may not have succeeded.
    if stack.settings.get("caKeys") in (None, [1, 2]):
        update(stack, caKeys=[1, 2])
    load.trust(stack.outputs()["caCertificate"])
    rotation("ca")(stack, load)


CHANGES: dict[str, Change] = {
    "upgrade of Consul": updates("image", toolchain.CONSUL_IMAGE),
    "rolling update": updates("logLevel", "warn"),
    "3→5→3 servers": updates("serverReplicas", 5, 3),
    "3→4→3 clients": updates("clientReplicas", 4, 3),
    "new gossip key": rotation("gossip"),
    "new certificates": rotation("certificates"),
    "new tokens": rotation("tokens"),
    "new CA": rotation_of_ca,
}


def managed(stack: Stack) -> Consul:
    """Return the stack's Consul with the management token of this moment."""
    return Consul(stack.kubeconfig, E2E_NAMESPACE, stack.outputs()["managementToken"])


def strike(cluster: LocalKubernetes, stack: Stack, fault: str, seconds: float) -> None:
    """Cause a fault after some seconds, at the server that leads then.

    An update fails after any crash in a pod that it has started. So delete these pods, as
    docs/how-to/operations/upgrade.md tells users to. Older pods must recover by themselves.
    """
    consul = Consul(stack.kubeconfig, E2E_NAMESPACE)
    before = consul.uids()
    time.sleep(seconds)
    # While an update writes the state, the outputs cannot always be read.
    FAULTS[fault](wait_for("leader", lambda: Scene.now(cluster, stack, managed(stack))))
    time.sleep(_RESTART_SECONDS)
    for agent, restarts in consul.restarts().items():
        if restarts and consul.uids().get(agent) != before.get(agent):
            consul.kubectl("delete", "pod", agent, "--ignore-not-found", timeout=_RECOVERY_SECONDS)


def recovered(stack: Stack) -> bool:
    """Return whether every server and every pod is healthy, however many there are."""
    consul = managed(stack)
    return all_healthy(consul) and all(ready(pod) for pod in consul.agents())


def token_of_load(consul: Consul) -> str:
    """Return a new token for the load. It is not the stack's, so rotations leave it alone."""
    rules = 'key_prefix "load/" { policy = "write" }'
    consul.consul("acl", "policy", "create", "-name=load", f"-rules={rules}")
    return json.loads(consul.consul("acl", "token", "create", "-policy-name=load", "-format=json"))["SecretID"]


def play(
    cluster: LocalKubernetes, stack: Stack, token: str, change: Change, fault: str, seconds: float
) -> tuple[Load, str]:
    """Change the stack under load while a fault hits it; return the load, and why the change failed at first.

    Once the cluster has recovered from the fault, the change must succeed.
    """
    failure = ""
    with Load(Consul(stack.kubeconfig, E2E_NAMESPACE, token), stack.outputs()["caCertificate"]) as load:
        with ThreadPoolExecutor() as pool:
            striking = pool.submit(strike, cluster, stack, fault, seconds)
            try:
                change(stack, load)
            except AssertionError as error:
                failure = str(error)
            striking.result()
        time.sleep(SETTLE_SECONDS)
        wait_for("recovery", lambda: recovered(stack), _RECOVERY_SECONDS)
        if "The rotation is complete" in failure:
            # The same command would begin another rotation.
            stack.up()
        elif failure:
            change(stack, load)
        wait_for("status without problems", lambda: consul_cluster(stack, "status", stack.name), _RECOVERY_SECONDS)
    return load, failure


@pytest.fixture
def cluster(tmp_path_factory):
    with local_kubernetes("soak", tmp_path_factory.mktemp("devcluster")) as cluster:
        cluster.load_image(toolchain.consul_image("consul-previous-image"))
        yield cluster


def test_no_fault_during_a_change_loses_a_write(request, cluster, tmp_path, capsys):
    end = time.monotonic() + request.config.option.hours * 3600
    stack = Stack(tmp_path / "stack", kubeconfig=cluster.kubeconfig)
    while time.monotonic() < end:
        # Each change is made once in the life of a cluster.
        stack.configure(FIRST)
        stack.up()
        token = token_of_load(managed(stack))
        for name in random.sample(sorted(CHANGES), len(CHANGES)):
            fault, seconds = random.choice([*FAULTS]), random.uniform(0, _LATEST_FAULT_SECONDS)  # noqa: S311 - no secrets
            with capsys.disabled():
                print(f"\n{name}, {fault} after {seconds:.0f} s", end=": ", flush=True)
                load, failure = play(cluster, stack, token, CHANGES[name], fault, seconds)
                print(f"longest gap {load.longest_gap():.2f} s, {len(load.history)} calls")
                if failure:
                    print("The change failed at first:", *re.findall(r"\* .*", failure)[:3] or [failure[-500:]])
            if time.monotonic() > end:
                break
        stack.pulumi("destroy", "--yes", "--skip-preview")
