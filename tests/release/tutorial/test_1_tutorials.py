"""The commands of the tutorials print what they show. `make up` installs the Python packages with pip."""

from pathlib import Path

import pytest

from tests.support import tutorial
from tests.support.environment import clean_environment
from tests.support.releases import copy_working_tree
from tools.devcluster.local_kubernetes import LocalKubernetes


@pytest.mark.timeout(1500)
def test_the_tutorial_works_in_a_new_checkout(tmp_path: Path) -> None:
    checkout, state = tmp_path / "checkout", tmp_path / "k8s"  # short, because it will hold Unix sockets
    copy_working_tree(checkout)
    # The user's own cluster has the default name, which the page's `make down` would delete.
    environment = clean_environment() | {"DEVCLUSTER_NAME": "tutorial", "DEVCLUSTER_STATE": str(state)}
    environment.pop("PYTHONPATH", None)
    (first, *cluster, clean_up), mesh = map(tutorial.steps, tutorial.PAGES)
    # `make up` leaves the settings unchanged, except for the port if another local Kubernetes has it.
    unchanged = tutorial.Step("No salt", "grep -c encryptionsalt Pulumi.dev.yaml || true\n", ["0"])
    try:
        tutorial.follow([first, unchanged, *cluster, *mesh, clean_up], checkout, environment, logs=tmp_path)
    finally:
        LocalKubernetes(name="tutorial", state=state).down()
