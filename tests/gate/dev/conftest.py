"""The files run in the order of their numbers, and no change is undone."""

import pytest

from tests.support.clones import cloned
from tests.support.fixtures import cluster
from tests.support.stack import PROJECT_DIR


@pytest.fixture(scope="package")
def clone(cluster, tmp_path_factory):
    """Return a new clone after the README's `pulumi up --stack dev`."""
    clone = cloned(tmp_path_factory.mktemp("dev"), cluster.kubeconfig)
    clone.pulumi("stack", "init")
    clone.pulumi("up", "--yes")
    return clone


@pytest.fixture(scope="package")
def stack(clone, tmp_path_factory):
    """Return the same stack, with settings that tests can change."""
    return clone.as_stack(tmp_path_factory.mktemp("stack"), PROJECT_DIR)


@pytest.fixture(scope="package")
def consul(clone):
    return clone.consul()
