"""The engine's answer to whether an object exists. tests/gate/contracts/test_engine.py has the real engine."""

import asyncio
from types import SimpleNamespace

import pulumi
import pytest
from pulumi.runtime.proto.resource_pb2 import ExistsResourceResponse

from consul_cluster.engine import existence


def answered(monkeypatch, **answer):
    monitor = SimpleNamespace(ExistsResource=lambda _: ExistsResourceResponse(**answer))
    monkeypatch.setattr(existence, "is_connected", lambda: True)
    monkeypatch.setattr(pulumi.runtime.settings, "get_monitor", lambda: monitor)
    return asyncio.run(existence.exists("kubernetes:core/v1:Namespace", "consul", pulumi.ResourceOptions()))


@pytest.mark.parametrize("exists", [True, False])
def test_a_known_answer_is_passed_on(monkeypatch, exists):
    assert answered(monkeypatch, exists=exists) is exists


def test_an_unknown_answer_does_not_mean_that_the_object_is_missing(monkeypatch):
    with pytest.raises(existence.NoAnswerError, match="does not know the provider's cluster yet"):
        answered(monkeypatch, unknown=True)
