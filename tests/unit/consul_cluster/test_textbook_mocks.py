"""A unit test in another project, with the mocks from Pulumi's documentation."""

import json
import subprocess
import sys

from tests.support.scripts import write_program

# https://www.pulumi.com/docs/iac/guides/testing/unit/
PROGRAM = """
import asyncio, json, sys
import pulumi

class Mocks(pulumi.runtime.Mocks):
    def new_resource(self, args):
        return [args.name + "_id", args.inputs]

    def call(self, args):
        return {}

asyncio.set_event_loop(asyncio.new_event_loop())
pulumi.runtime.set_mocks(Mocks(), preview=False)

from consul_cluster import ConsulCluster, Settings

@pulumi.runtime.test
def test(name, settings):
    cluster = ConsulCluster(name, Settings(**settings))
    return pulumi.Output.all(**cluster.outputs()).apply(lambda outputs: print(json.dumps(outputs)))

for name, settings in json.loads(sys.argv[1]).items():
    test(name, settings | {"namespace": name})
"""

CLUSTERS = {
    "production": {"environment": "production", "storage_class": "standard"},
    "much": {
        "environment": "development",
        "storage_nodes": ["a", "b", "c"],
        "ingress_enabled": True,
        "ingress_host": "consul.localhost",
        "client_namespaces": ["shop"],
        "mesh_namespaces": ["shop"],
        "register_pods": True,
        "register_services": True,
        "team_rules": True,
        "cluster_dns": "coredns",
        "monitoring": "operator",
        "monitoring_namespace": "metrics",
        "service_tokens": ["web"],
        "chart_namespace": "chart",
        "server_addresses": ["10.0.0.1", "10.0.0.2", "10.0.0.3"],
        "outside_agents": {"vm": "10.0.0.4"},
        "snapshot_schedule": "@daily",
        "snapshot_claim": "snapshots",
        "api_gateways": {"door": {"listeners": [{"port": 5432, "service": "web"}]}},
    },
}


def test_the_outputs_resolve_and_no_cluster_is_asked(tmp_path, monkeypatch):
    write_program(tmp_path, "kubectl", f"touch {tmp_path}/asked")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    command = [sys.executable, "-c", PROGRAM, json.dumps(CLUSTERS)]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
    assert result.returncode == 0, result.stderr
    outputs = [json.loads(line) for line in result.stdout.splitlines()]
    assert [each["httpsAddress"] for each in outputs] == [f"https://{name}-ui.{name}.svc:8501" for name in CLUSTERS]
    assert all(each["managementToken"] and each["caCertificate"] for each in outputs)
    assert not (tmp_path / "asked").exists()
