"""Record the stacks that earlier versions create on a local Kubernetes, for test_formats.py.

To add a format, add its commit to FORMATS and its settings to SETTINGS. Then run, with the format's number:

    .venv/bin/python -m tools.toolchain.cli build cluster engine envoy-image local-path-provisioner
    .venv/bin/python -m tests.full.offline.formats.record 8
"""

import sys
import tempfile
from pathlib import Path

import yaml

from tests.full.offline.formats.recordings import save
from tests.support.local_kubernetes import local_kubernetes
from tests.support.mesh import STORES, prepare, with_mesh
from tests.support.releases import FORMATS, extracted
from tests.support.settings import REGISTERING
from tests.support.stack import Stack
from tools import toolchain

_TOKENS = {"clientNamespaces": ["web"], "serviceTokens": ["web"], "clientReplicas": 1}
_GATEWAY = {
    "apiGateways": {"door": {"listeners": [{"port": 80, "routes": [{"service": "http-store"}]}]}},
    "registerServices": True,
}
_ADD_ONS = with_mesh(_TOKENS | REGISTERING) | {
    "accessTokens": {"vault": {"keys": {"vault/": "write"}}},
    "clusterDns": "coredns",
    "meshAccessLogs": True,
    "teamRules": True,
    "serviceLogins": ["mesh/store"],
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
    "peers": {"west": {"namespace": "west", "exports": ["app"]}},
    "failover": {store: ["west"] for store in STORES.values()},
}

# For each format: the stack whose settings file the version ships, and the settings that are added to it.
SETTINGS = {
    1: ("dev", _TOKENS),
    2: ("prod", _TOKENS),
    3: ("dev", with_mesh(_TOKENS)),
    4: ("dev", with_mesh(_TOKENS) | _GATEWAY),
    5: ("dev", _ADD_ONS),
    6: ("prod", with_mesh(_TOKENS) | _GATEWAY),
    7: ("dev", _ADD_ONS | _GATEWAY),
    8: ("dev", _ADD_ONS | _GATEWAY | {"serviceLogins": ["mesh/store", "apps/app"]}),
}


def record(number, cluster, folder):
    """Create a stack with the version of a format, save its settings and its state, and destroy it."""
    (name, added), namespace = SETTINGS[number], f"format-{number}"
    project = extracted(FORMATS[number], folder / "project")
    stack = Stack(folder / "stack", name, cluster.kubeconfig, project=project)
    shipped = yaml.safe_load((project / stack.settings_file.name).read_text())["config"]
    settings = {key.partition(":")[2]: value for key, value in shipped.items()}
    # The local Kubernetes does not have the default images of earlier versions.
    stack.configure(settings | added | {"namespace": namespace, "image": toolchain.CONSUL_IMAGE})
    with stack.updated(namespace):
        save(number, stack)


def main(numbers):
    with tempfile.TemporaryDirectory() as temporary, local_kubernetes("formats", Path(temporary) / "nodes") as cluster:
        cluster.add_provisioner()
        prepare(cluster)
        for number in numbers:
            record(number, cluster, Path(temporary) / str(number))


if __name__ == "__main__":
    main([int(number) for number in sys.argv[1:]])
