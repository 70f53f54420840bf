"""A plain Consul with ACLs, a mesh gateway and a service, and the steps of docs/how-to/addons/other-consul.md."""

import json
import re
import subprocess
from contextlib import contextmanager
from uuid import uuid4

from tests.support.consul import Consul, wait_for
from tests.support.image import image_path
from tests.support.mesh import CURL, settings_of
from tests.support.pods import pod, running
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
agent=$!
until consul connect envoy -bootstrap -sidecar-for legacy >next; do sleep 1; done
mv next sidecar.json
until consul connect envoy -bootstrap -gateway mesh -register -address "$(hostname -i):8443" \
    -admin-bind 127.0.0.1:19001 >next; do sleep 1; done
mv next gateway.json
wait $agent
"""
ENVOY = ("envoy", "--disable-hot-restart", "--concurrency", "1", "--config-path")


@contextmanager
def running_other_consul(cluster):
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


def peer_settings(cluster):
    settings = settings_of(PAGE.name)
    settings["peers"]["old"]["addresses"] = [str(cluster.fleet.record.network.pods)]
    return settings


def connect(stack, old, folder):
    follow(stack, GENERATE, folder)
    token = (folder / "peering.json").read_text()
    old.run("old", "sh", "-ec", f"cd /work; cat >peering.json\n{ESTABLISH}", stdin=token)


def check_both_ways(mesh, old):
    """Wait until `caller` reaches `legacy` in the old mesh, and `legacy` reaches `store`."""
    wait_for("legacy", lambda: mesh.run("caller", *CURL, "legacy:7000") == "legacy\n")
    wait_for("store", lambda: old.run("old", *CURL, "--fail", "--write-out", "%{http_code}", "127.0.0.1:5432/health"))
