"""The data of another Consul cluster moves to the stack's cluster, with the commands in docs/how-to/migration.md."""

import json
import re
import subprocess
from pathlib import Path
from typing import Any

from tests.support.consul import Consul
from tests.support.old_clusters import chart, walkthrough
from tests.support.operations import consul_cluster
from tests.support.settings import E2E_NAMESPACE
from tests.support.stack import PROJECT_DIR, Stack

# The nodes of the chart's catalog sync and of its service mesh, and a node that somebody has registered.
NODES: list[dict[str, Any]] = [
    {"Node": "k8s-sync", "NodeMeta": {"external-source": "kubernetes"}, "Service": {"Service": "synced"}},
    {"Node": "node-1-virtual", "NodeMeta": {"synthetic-node": "true"}, "Service": {"Service": "injected"}},
    {"Node": "mainframe", "Service": {"Service": "payroll"}},
]
ENTRIES = [
    {"Kind": "service-defaults", "Name": "api", "Protocol": "http"},
    {"Kind": "service-splitter", "Name": "api", "Splits": [{"Weight": 100}]},
    {"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "web", "Action": "allow"}]},
]


def run(stack: Stack, folder: Path, *texts: str) -> None:
    """Run the commands in docs/how-to/migration.md that contain these texts; each must succeed."""
    blocks = re.findall("```sh\n(.*?)```", (PROJECT_DIR / "docs/how-to/migration.md").read_text(), re.DOTALL)
    commands = "".join(block for text in texts for block in blocks if text in block)
    script = commands.replace("consul-prod", E2E_NAMESPACE)
    subprocess.run(["bash", "-ec", script], cwd=folder, env=stack.environment, check=True, timeout=60)


def change_catalog(consul: Consul, pod: str, action: str, node: dict[str, Any]) -> None:
    """Register or deregister a node, without an agent."""
    call = 'curl -sS --fail -H "X-Consul-Token: $(cat)" -X PUT "http://127.0.0.1:8500/v1/catalog/$1" -d "$2"'
    consul.run(pod, "sh", "-c", call, "sh", action, json.dumps({"Address": "192.0.2.1"} | node), stdin=consul.token)


def test_the_data_of_the_walkthrough_moves(stack: Stack, consul: Consul, tmp_path: Path) -> None:
    restore, save = ("restore", stack.name, tmp_path / "old.snap"), "exec consul-0 -- sh -c"
    with walkthrough(stack.kubeconfig) as old:
        old.consul("services", "register", "-name=api")
        old.consul("kv", "put", "app/price", "1")
        run(stack, tmp_path, save)
        printed = consul_cluster(stack, *restore, "--yes")
        assert "if they still run: 1\n  ! api\n" in printed
        assert consul.consul("kv", "get", "app/price") == "1\n"

        consul.consul("services", "register", "-name=api", pod="consul-client-0")
        old.consul("kv", "put", "app/price", "2")
        run(stack, tmp_path, save)
        assert "if they still run: 0\n" in consul_cluster(stack, *restore, "--dry-run")
        consul_cluster(stack, *restore, "--prefix", "app/", "--yes")
        assert consul.consul("kv", "get", "app/price") == "2\n"

    # Restarted servers accept a client only if it has a certificate of the CA in the snapshot.
    consul.kubectl("delete", "pods", *consul.uids("server"))
    consul.wait_healthy()
    assert "api" in consul.consul("catalog", "services")
    consul.consul("services", "deregister", "-id=api", pod="consul-client-0")


def test_the_data_of_the_chart_moves_without_its_own(stack: Stack, consul: Consul, tmp_path: Path) -> None:
    with chart(stack.kubeconfig) as old:
        for node in NODES:
            change_catalog(old, "consul-server-0", "register", node)
        old.consul("acl", "token", "create", "-description=shop", "-service-identity=shop", pod="consul-server-0")
        for entry in ENTRIES:
            old.consul("config", "write", "-", pod="consul-server-0", stdin=json.dumps(entry))
        run(stack, tmp_path, "export CONSUL_HTTP_TOKEN")
        printed = consul_cluster(stack, "restore", stack.name, tmp_path / "old.snap", "--yes")
    assert "if they still run: 2\n  ! injected\n  ! synced\n" in printed
    assert {"payroll", "synced", "injected"} & {*consul.consul("catalog", "services").split()} == {"payroll"}

    assert all(consul.api(f"config/{entry['Kind']}") for entry in ENTRIES)
    run(stack, tmp_path, "new_consul() {", "new_consul config delete", "new_consul acl auth-method delete")
    assert not any(consul.api(f"config/{entry['Kind']}") for entry in ENTRIES)
    policies, tokens = (json.loads(consul.consul("acl", kind, "list", "-format=json")) for kind in ("policy", "token"))
    assert not [policy["Name"] for policy in policies if "agent-token" in policy["Name"] or "anon" in policy["Name"]]
    others = {token["Description"]: token["AccessorID"] for token in tokens if "consul-cluster" not in str(token)}
    assert others.keys() == {"Anonymous Token", "Initial Management Token", "shop"}
