"""A cluster of an earlier version becomes one of this version by one `pulumi up`."""

from pathlib import Path
from typing import Any

import pytest

from tests.support.consul import Consul
from tests.support.growing_volumes import add_growing_volumes
from tests.support.releases import FORMAT_1, FORMAT_2, FORMAT_6, FORMAT_7, extracted
from tests.support.settings import E2E_DEVELOPMENT, E2E_PRODUCTION
from tests.support.stack import PROJECT_DIR, Stack
from tests.support.writes import writes
from tools import toolchain
from tools.devcluster.local_kubernetes import LocalKubernetes

# The last version that is not an installable package.
NOT_INSTALLABLE = FORMAT_2

FEW: dict[str, Any] = {
    "namespace": "upgrade",
    # The local Kubernetes does not have the default image of the earlier version. test_versions upgrades Consul.
    "image": toolchain.CONSUL_IMAGE,
    "clientReplicas": 1,
    "clientNamespaces": [],
    "serviceTokens": [],
}
PRODUCTION: dict[str, Any] = (
    E2E_PRODUCTION | FEW | {"storageNodes": [], "storageClass": "upgrade", "storageSize": "512Mi"}
)
DEVELOPMENT: dict[str, Any] = (
    E2E_DEVELOPMENT | FEW | {"ingressHost": "upgrade.localhost", "storageNodes": E2E_PRODUCTION["storageNodes"]}
)


def test_one_update_replaces_nothing_and_loses_nothing(cluster: LocalKubernetes, tmp_path: Path) -> None:
    before = extracted(FORMAT_1, tmp_path / "before")
    stack = Stack(tmp_path / "stack", "upgrade", kubeconfig=cluster.kubeconfig, project=before)
    stack.configure(DEVELOPMENT)
    with stack.updated("upgrade"):
        consul = Consul(cluster.kubeconfig, "upgrade", stack.outputs()["managementToken"])
        consul.wait_healthy(clients=1)
        assert consul.member("consul-0").address == consul.address("consul-0")
        consul.consul("kv", "put", "before", "upgrade")
        kept = stack.urns()
        claims = {claim["metadata"]["uid"] for claim in consul.objects("persistentvolumeclaims")}

        stack.project = PROJECT_DIR
        printed = stack.up()
        assert not [line for line in printed.splitlines() if "StatefulSet" in line and "replace" in line]
        consul.wait_healthy(clients=1)
        services = {item["metadata"]["name"]: item["spec"]["clusterIP"] for item in consul.objects("services")}
        for server in ("consul-0", "consul-1", "consul-2"):
            assert consul.member(server).address == services[server]
        assert consul.consul("kv", "get", "before") == "upgrade\n"
        kept_claims = [claim["metadata"] for claim in consul.objects("persistentvolumeclaims")]
        assert {claim["uid"] for claim in kept_claims} == claims
        assert not [claim for claim in kept_claims if "ownerReferences" in claim]
        assert kept <= stack.urns()
        stack.preview("--expect-no-changes")
        with stack.configured(DEVELOPMENT | {"domain": "other.example"}):
            assert "domain cannot change" in stack.preview(check=False)


@pytest.mark.parametrize("commit", [FORMAT_6, FORMAT_7], ids=["format 6", "format 7"])
def test_the_update_keeps_keys_tokens_and_volumes(cluster: LocalKubernetes, tmp_path: Path, commit: str) -> None:
    before = extracted(commit, tmp_path / "before")
    stack = Stack(tmp_path / "stack", "upgrade", kubeconfig=cluster.kubeconfig, project=before)
    stack.configure(DEVELOPMENT)
    with stack.updated("upgrade"):
        consul = Consul(cluster.kubeconfig, "upgrade", stack.outputs()["managementToken"])
        consul.consul("kv", "put", "before", "upgrade")
        kept, outputs, objects = stack.urns(), stack.outputs(), consul.lasting_objects()
        stack.project = PROJECT_DIR
        with consul.watched("server", 3) as missing:
            stack.pulumi("up", "--yes")
        assert max(missing) == 1
        assert consul.consul("kv", "get", "before") == "upgrade\n"
        assert [name for name, value in outputs.items() if stack.outputs()[name] != value] == []
        assert objects <= consul.lasting_objects()
        assert kept <= stack.urns()
        stack.preview("--expect-no-changes")


def test_the_update_to_the_package_restarts_one_server_at_a_time(cluster: LocalKubernetes, tmp_path: Path) -> None:
    add_growing_volumes(cluster, PRODUCTION["storageClass"], 512)
    before = extracted(NOT_INSTALLABLE, tmp_path / "before")
    stack = Stack(tmp_path / "stack", "upgrade", kubeconfig=cluster.kubeconfig, project=before)
    stack.configure(PRODUCTION)
    with stack.updated("upgrade"):
        consul = Consul(cluster.kubeconfig, "upgrade", stack.outputs()["managementToken"])
        consul.wait_healthy(clients=1)
        kept = stack.urns()
        objects = consul.lasting_objects()
        with writes(stack, consul), consul.watched("server", 3) as missing:
            stack.project = PROJECT_DIR
            stack.up()
        assert max(missing) == 1
        assert objects <= consul.lasting_objects()
        address = consul.kubectl("get", "service", "consul-client-0", "--output=jsonpath={.spec.clusterIP}")
        assert consul.member("consul-client-0").address == address
        assert kept <= stack.urns()
        stack.preview("--expect-no-changes")
