"""The steps of docs/how-to/addons/other-consul.md, with a plain Consul that has ACLs, a mesh gateway and a service."""

import json
import re
import subprocess
from uuid import uuid4

import pytest

from tests.support.applications import account, application
from tests.support.consul import Consul, wait_for
from tests.support.image import image_path
from tests.support.mesh import CURL, running_stores, settings_of
from tests.support.operations import consul_cluster
from tests.support.pods import IDLE, pod, running
from tests.support.stack import PROJECT_DIR
from tools import toolchain

PAGE = PROJECT_DIR / "docs/how-to/addons/other-consul.md"
GENERATE, ESTABLISH, DELETE = re.findall("```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)

TOKEN = str(uuid4())
UPSTREAM = {"destination_name": "store", "destination_peer": "new", "local_bind_port": 5432}
CONFIG = {
    "server": True,
    "bootstrap": True,
    "data_dir": "/work/data",
    "ports": {"grpc": 8502},
    "acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": TOKEN, "default": TOKEN}},
    "service": {"name": "legacy", "port": 8080, "connect": {"sidecar_service": {"proxy": {"upstreams": [UPSTREAM]}}}},
}

# The agent and the service. It writes the configuration of both Envoys.
OLD = """
cd /work
export CONSUL_GRPC_ADDR=127.0.0.1:8502
echo "$CONFIG" >agent.json
echo legacy >index.html
busybox httpd -p 127.0.0.1:8080
consul agent -config-file agent.json &
until consul connect envoy -bootstrap -sidecar-for legacy >next; do sleep 1; done
mv next sidecar.json
until consul connect envoy -bootstrap -gateway mesh -register -address "$(hostname -i):8443" \
    -admin-bind 127.0.0.1:19001 >next; do sleep 1; done
mv next gateway.json
wait
"""
ENVOY = ("envoy", "--disable-hot-restart", "--concurrency", "1", "--config-path")


@pytest.fixture(scope="module")
def old(cluster):
    old = Consul(cluster.kubeconfig, "default")
    variables = {"CONFIG": json.dumps(CONFIG), "CONSUL_HTTP_ADDR": "http://127.0.0.1:8500", "CONSUL_HTTP_TOKEN": TOKEN}
    made = pod("old", ["sh", "-c", OLD], env=variables, volumes={"/work": {"emptyDir": {}}})
    (main,) = made["spec"]["containers"]
    written = {"exec": {"command": ["ls", "/work/gateway.json"]}, "periodSeconds": 1, "failureThreshold": 90}
    made["metadata"]["annotations"] = {"kubectl.kubernetes.io/default-container": "main"}
    made["spec"]["initContainers"] = [main | {"restartPolicy": "Always", "startupProbe": written}]
    made["spec"]["containers"] = [
        main | {"name": name, "image": toolchain.ENVOY_IMAGE, "command": [*ENVOY, f"/work/{name}.json"]}
        for name in ("sidecar", "gateway")
    ]
    with running(old, made):
        yield old


def follow(stack, commands, folder):
    # The image has jq, if this machine lacks it.
    path = f"{stack.environment['PATH']}:{image_path(folder / 'bin')}"
    command = ["bash", "-eo", "pipefail", "-c", commands]
    subprocess.run(command, cwd=folder, env=stack.environment | {"PATH": path}, check=True, timeout=60)


def test_the_old_and_the_new_mesh_connect_to_each_other(stack, consul, mesh, old, pod_network, tmp_path):
    def peers():
        status = json.loads(consul_cluster(stack, "status", stack.name, "--json"))
        return [(peer["name"], peer["state"], peer["imports"]) for peer in status["peers"]]

    def check_both_ways():
        wait_for("legacy", lambda: mesh.run("caller", *CURL, "legacy:7000") == "legacy\n")
        wait_for(
            "store", lambda: old.run("old", *CURL, "--fail", "--write-out", "%{http_code}", "127.0.0.1:5432/health")
        )

    before, settings = stack.settings, settings_of(PAGE.name)
    settings["peers"]["old"]["addresses"] = [pod_network]
    stack.configure(before | settings)
    stack.up()
    follow(stack, GENERATE, tmp_path)
    token = (tmp_path / "peering.json").read_text()
    old.run("old", "sh", "-ec", f"cd /work; cat >peering.json\n{ESTABLISH}", stdin=token)
    caller = application("caller", IDLE, mesh="true", upstreams="legacy:7000")
    with running_stores(mesh, 1), running(mesh, account("caller"), caller):
        check_both_ways()
        assert peers() == [("old", "connected", ["legacy"])]
        # The ACL Job runs again, and keeps a peering that it has not created.
        stack.configure(stack.settings | {"serviceTokens": ["other"]})
        stack.up()
        check_both_ways()
        assert peers() == [("old", "connected", ["legacy"])]
    follow(stack, DELETE, tmp_path)
    stack.configure(before)
    stack.up()
    assert consul.api("peerings") == []
