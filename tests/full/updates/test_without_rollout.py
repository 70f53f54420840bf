"""A refused setting, a failed pre-flight check, and updates of other resources."""

import json

import pytest

from tests.support.consul import Consul
from tests.support.secrets import shows
from tests.support.stack import Stack
from tests.support.ways import PROGRAM, WAYS, automated, failed_update, nothing_lost, project_with

TOO_LITTLE = {"requests": {"memory": "24Mi"}, "limits": {"memory": "24Mi"}}


def check_failure(stack, consul, settings, reason, ways):
    outputs, agents = stack.outputs(), consul.uids()
    for way in ways:
        with stack.configured(settings), nothing_lost(stack, consul):
            assert reason in failed_update(stack, way), way
        assert [name for name, value in stack.outputs().items() if value != outputs[name]] == [], way
    stack.up()
    assert consul.uids() == agents


def test_a_refused_setting_loses_nothing(stack, consul, changed):
    """The program ends before it registers a resource, so one update after all the ways is enough."""
    check_failure(stack, consul, changed | {"serverReplicas": 1}, "serverReplicas cannot change from 3 to 1", WAYS)


@pytest.mark.parametrize("way", WAYS)
def test_a_failed_pre_flight_check_loses_nothing(stack, consul, changed, way):
    fault = {"serverReplicas": 5, "serverResources": TOO_LITTLE, "logLevel": "warn"}
    check_failure(stack, consul, changed | fault, "limits.memory in serverResources is 24Mi", [way])


def test_an_update_of_another_resource_changes_no_output(stack, consul, changed):
    outputs, program = stack.outputs(), stack.project / "__main__.py"
    waiting = {"serverReplicas": 5, "clientReplicas": 2, "ingressHost": "new.localhost", "ingressEnabled": True}
    waiting |= {"image": "hashicorp/consul:1.22.99", "managementKeys": [2, 1], "caKeys": [1, 2], "snapshotKey": 2}
    program.write_text(f"{PROGRAM}\npulumi.Stash('app', input=1)")
    try:
        with stack.configured(changed | waiting):
            stack.up("--target=**Stash::app")
    finally:
        program.write_text(PROGRAM)
    assert [name for name, value in outputs.items() if stack.outputs().get(name) != value] == []
    stack.up()


def test_the_automation_api_takes_over_nothing(stack, consul, tmp_path):
    other = Stack(tmp_path / "stack", stack.name, stack.kubeconfig, project_with(tmp_path / "project"))
    theirs = Consul(stack.kubeconfig, "theirs")
    theirs.kubectl("create", "namespace", "theirs")
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "consul"}, "stringData": {"a": "swordfish"}}
    theirs.kubectl("apply", "--filename=-", stdin=json.dumps(secret))
    before = theirs.kubectl("get", "namespace/theirs", "secret/consul", "--output=yaml"), consul.lasting_objects()
    for settings, reason in (
        ({"namespace": "theirs"}, "theirs exists, and was created by kubectl-create"),
        ({"namespace": "theirs", "createNamespace": False}, "already has a cluster consul"),
        # The stack has the same name as the cluster's, as after the loss of its state.
        ({}, "already has a cluster consul"),
    ):
        other.configure(stack.settings | settings)
        assert reason in " ".join(automated(other, "up").stdout.split())
        assert not shows(other.state.read_text(), "swordfish")
        assert automated(other, "destroy").returncode == 0
    assert (
        theirs.kubectl("get", "namespace/theirs", "secret/consul", "--output=yaml"),
        consul.lasting_objects(),
    ) == before
