"""Only a preview with a cluster can tell that Kubernetes lacks a kind of policy."""

import pytest

from consul_cluster.addons.catalog import registration_objects
from consul_cluster.addons.catalog.registration_objects import MUTATING_POLICIES, _check_api
from consul_cluster.settings import SettingsError
from tests.support.graph import development


def test_a_policy_without_a_uid_is_refused_only_with_a_cluster(monkeypatch):
    arguments = (development(), MUTATING_POLICIES, {"name": "policy"}, {"name": "role", "uid": "1"})
    monkeypatch.setattr(registration_objects, "is_connected", lambda: False)
    _check_api(*arguments)
    monkeypatch.setattr(registration_objects, "is_connected", lambda: True)
    with pytest.raises(SettingsError, match="has no MutatingAdmissionPolicy"):
        _check_api(*arguments)
