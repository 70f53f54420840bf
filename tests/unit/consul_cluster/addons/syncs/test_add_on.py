"""What a stack declares for its syncs."""

import subprocess
import sys

import pytest

from consul_cluster.addons.syncs.add_on import CHECK_COMMAND
from tests.support.graph import EVERYTHING, declare, development

SYNCS = {"consul-sync": "services", "consul-mesh-sync": "mesh", "consul-rules-sync": "teams"}
IMAGE = "mirror.example.com/python:3.12.1"
ALL_SYNCS = {key: EVERYTHING[key] for key in ("client_namespaces", "mesh_namespaces", "config_entries")}
ALL_SYNCS |= {"register_pods": True, "register_services": True, "team_rules": True, "sync_image": IMAGE}


def test_a_cluster_without_syncs_does_not_name_their_image():
    declared = declare(development(sync_image=IMAGE, client_namespaces=["shop"], register_pods=True))
    assert [name for name, inputs in declared.inputs.items() if IMAGE in str(inputs)] == ["ConsulCluster consul"]


@pytest.mark.parametrize(("name", "package"), SYNCS.items())
def test_a_sync_waits_for_the_check_of_its_image_and_has_all_its_modules(name, package, tmp_path):
    declared = declare(development(**ALL_SYNCS))
    pod, check = (
        declared.inputs[each]["spec"]["template"]["spec"] for each in (f"Deployment {name}", "Job consul-sync-image")
    )
    assert [each["containers"][0]["image"] for each in (pod, check)] == [IMAGE, IMAGE]
    assert "Job consul-sync-image" in declared.dependencies[f"Deployment {name}"]
    for item in pod["volumes"][-1]["configMap"]["items"]:
        (file := tmp_path / "program" / item["path"]).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(declared.inputs[f"ConfigMap {name}"]["data"][item["key"]])
    subprocess.run([sys.executable, "-S", "-c", f"import program.{package}.sync"], cwd=tmp_path, check=True)


@pytest.mark.parametrize(
    ("before", "message"),
    [("", ""), ("sys.version_info = (3, 10, 4)", "Python 3.10; allowed: 3.11"), ("os.environ['PATH'] = ''", "lacks")],
)
def test_the_check_says_what_an_image_lacks(before, message):
    command = [sys.executable, "-c", f"import os, sys; {before}\n{CHECK_COMMAND[-1]}"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, message in result.stderr) == (bool(message), True)


def test_a_failed_check_of_an_add_on_leaves_the_pre_flight_check_to_the_next_update():
    before = declare(development(**ALL_SYNCS)).dependencies["Job consul-preflight"]
    assert {"Job consul-sync-image", "Job consul-tracing"} <= before
