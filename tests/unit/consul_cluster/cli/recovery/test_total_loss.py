"""A new cluster is formed only if the update that it needs can succeed."""

from unittest.mock import Mock

import pytest

from consul_cluster.basics.naming import Naming
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.recovery import total_loss
from consul_cluster.cli.server import Server
from consul_cluster.cli.terminal import TerminalError


def test_an_update_that_would_fail_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    kubectl, pulumi = Mock(), Mock(side_effect=TerminalError("pulumi preview failed"))
    monkeypatch.setattr(Server, "kubectl", kubectl)
    monkeypatch.setattr(total_loss, "run_in_terminal", pulumi)
    with pytest.raises(TerminalError):
        total_loss.form_cluster("blue", RecordedCluster(Naming("east", "shop"), {}), None, [], yes=True)
    assert pulumi.call_args.args[0][:2] == ["pulumi", "preview"]
    kubectl.assert_not_called()
