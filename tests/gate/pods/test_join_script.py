"""The script of the mesh's sidecar, in the shell of Consul's image, against a real Consul."""

import json
import time
from contextlib import contextmanager

import pytest

from consul_cluster import mesh_sidecar
from tests.support.consul import wait_for
from tests.support.dev_agent import dev_agent, in_background
from tests.support.registrations import POD

NODE = {"Node": POD["NODE"], "Address": "127.0.0.1"}
IDS = ("a-1", "a-1-sidecar-proxy")


@pytest.fixture
def agent(tmp_path):
    """Yield a Consul. Its folder has the files that the sidecar gets from Kubernetes and from its login."""
    with dev_agent(tmp_path) as agent:
        token = agent.api.put("acl/token", json={"ServiceIdentities": [{"ServiceName": "web"}]}).json()["SecretID"]
        files = {"clients": "127.0.0.1\n", "servers": "127.0.0.1", "datacenter": "dc1", "ca.pem": "", "token": token}
        for name, text in files.items():
            (tmp_path / name).write_text(text)
        (tmp_path / "run").mkdir()
        yield agent


@contextmanager
def sidecar(agent, message, **pod):
    """Run the script, and wait for a message."""
    container, log = mesh_sidecar(namespace="consul", image="consul").init_containers[0], agent.folder / "log"
    own = {"CLIENT_URL": agent.environment["CONSUL_HTTP_ADDR"], "CONFIG_DIR": str(agent.folder), "MESH_LABEL": "true"}
    own["CONSUL_HTTP_TOKEN_FILE"] = str(agent.folder / "token")
    environment = {each["name"]: each.get("value", "") for each in container["env"]} | agent.environment | POD | own
    with (
        log.open("w") as output,
        in_background(container["command"], env=environment | pod, cwd=agent.folder / "run", stdout=output) as process,
    ):
        wait_for("message", lambda: message in log.read_text(), 30)
        yield process


def checks(agent):
    return agent.api.get(f"health/node/{POD['NODE']}").json()


def statuses(agent):
    return {check["ServiceID"]: check["Status"] for check in checks(agent)}


def test_a_pod_waits_for_its_node_repairs_its_registration_and_leaves(agent):
    with sidecar(agent, "the mesh sync has not created the node") as script:
        agent.api.put("catalog/register", json=NODE)
        wait_for("Envoy's bootstrap", (agent.folder / "run" / "envoy.yaml").exists)
        assert statuses(agent) == dict.fromkeys(IDS, "critical")
        agent.api.put("catalog/deregister", json=NODE | {"ServiceID": IDS[0]}).raise_for_status()
        wait_for("instance", lambda: len(checks(agent)) == 2)
        script.terminate()
        wait_for("deregistration", lambda: not checks(agent), 10)


def test_a_restarted_sidecar_writes_only_if_the_pod_has_another_address(agent):
    agent.api.put("catalog/register", json=NODE)
    with sidecar(agent, "is an instance"):
        passing = [check | {"Status": "passing"} for check in checks(agent)]
        agent.api.put("catalog/register", json=NODE | {"Checks": passing}).raise_for_status()
    with sidecar(agent, "is an instance"):
        assert statuses(agent) == dict.fromkeys(IDS, "passing")
    with sidecar(agent, "is an instance", POD_IP="10.0.0.2"):
        assert [each["ServiceAddress"] for each in agent.api.get("catalog/connect/web").json()] == ["10.0.0.2"]
        assert "10.0.0.2" in (agent.folder / "run" / "envoy.yaml").read_text()


def test_without_the_label_only_a_debug_copy_starts(agent):
    bootstrap = agent.folder / "run" / "envoy.yaml"
    agent.api.put("catalog/register", json=NODE)
    with sidecar(agent, "needs the label", MESH_LABEL=""):
        time.sleep(1)
        assert not bootstrap.exists()
    with sidecar(agent, "needs the label", MESH_LABEL="", PORT=""):
        wait_for("Envoy's bootstrap", bootstrap.exists)
    assert "dynamic_resources" not in json.loads(bootstrap.read_text())
    assert checks(agent) == []
