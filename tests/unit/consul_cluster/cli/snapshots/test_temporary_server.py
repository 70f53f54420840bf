"""A snapshot is first restored in a temporary server, which shares only the image and a token with the servers."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

import pytest

from consul_cluster.basics.kubectl import Input
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.server import Server
from consul_cluster.cli.snapshots.temporary_server import server_template, temporary_server
from consul_cluster.cli.terminal import OperationError

STATEFUL_SET: dict[str, Any] = {
    "metadata": {"name": "east", "namespace": "shop", "labels": {"a": "b"}},
    "spec": {
        "template": {
            "metadata": {
                "labels": {
                    **Naming("east", "shop").labels("server"),
                    "team": "platform",
                },
                "annotations": {"example.com/contact": "platform", "prometheus.io/scrape": "true"},
            },
            "spec": {
                "containers": [
                    {
                        "name": "consul",
                        "image": "consul:1",
                        "args": ["-config-dir=/consul/config"],
                        "resources": {},
                        "securityContext": {"readOnlyRootFilesystem": True},
                        "readinessProbe": {},
                        "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in ("data", "acl", "tmp")],
                    }
                ],
                "securityContext": {"runAsNonRoot": True},
                "serviceAccountName": "east",
                "priorityClassName": "high",
                "affinity": {},
                "topologySpreadConstraints": [],
                "volumes": [{"name": "tmp"}, {"name": "gossip"}, {"name": "acl"}],
            },
        }
    },
}


def test_the_pod_has_what_the_platform_demands_and_nothing_by_which_others_find_a_server() -> None:
    template = server_template(STATEFUL_SET, Naming("east", "shop").workload_labels("east-temporary"))
    assert template["metadata"] == {
        "labels": {
            "app.kubernetes.io/name": "east-temporary",
            "app.kubernetes.io/instance": "east",
            "team": "platform",
        },
        "annotations": {"example.com/contact": "platform"},
    }
    (container,) = template["spec"].pop("containers")
    assert template["spec"] == {
        "securityContext": {"runAsNonRoot": True},
        "serviceAccountName": "east",
        "priorityClassName": "high",
        "volumes": [{"name": "tmp"}, {"name": "acl"}],
    }
    assert [mount["name"] for mount in container["volumeMounts"]] == ["acl", "tmp"]
    assert container.keys() == {"name", "image", "resources", "securityContext", "volumeMounts"}


@dataclass(frozen=True)
class FakeServer(Server):
    """A server whose temporary copy restores a file, or fails."""

    naming: Naming = field(default_factory=lambda: Naming("east", "shop"))
    fails: bool = False
    actions: list[str] = field(default_factory=list[str])

    def run(self, script: str, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Restore the file."""
        assert stdin
        assert not isinstance(stdin, bytes)
        self.actions.append(f"restore {stdin.read().decode()} in {self.pod}")
        if self.fails:
            raise OperationError("EOF")
        return ""

    def kubectl(self, *arguments: str, stdin: Input = None, stdout: IO[bytes] | None = None) -> str:
        """Answer a call of kubectl."""
        self.actions.append(arguments[0])
        if arguments[0] == "get":
            return json.dumps(STATEFUL_SET) if arguments[1] == "statefulset" else "1"
        return "job.batch/x\n"


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Return a snapshot."""
    file = tmp_path / "a.snap"
    file.write_text("DATA")
    return file


def test_the_temporary_server_has_the_data_of_the_file_and_is_deleted(file: Path) -> None:
    server = FakeServer()
    with temporary_server(server, file) as temporary:
        assert temporary.pod == "job.batch/x"
    assert server.actions == ["get", "create", "get", "restore DATA in job.batch/x", "delete"]


def test_a_file_that_cannot_be_restored_is_named(file: Path) -> None:
    server = FakeServer(fails=True)
    with (
        pytest.raises(OperationError, match=r"a\.snap cannot be restored; nothing was changed"),
        temporary_server(server, file),
    ):
        pass
    assert server.actions[-1] == "delete"
