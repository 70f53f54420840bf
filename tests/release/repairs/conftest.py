"""One development stack. Each test but the last leaves it healthy, after an update that has succeeded."""

import pytest

from tests.support.fixtures import cluster, consul
from tests.support.settings import E2E_DEVELOPMENT
from tests.support.stack import Stack


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    stack = Stack(tmp_path_factory.mktemp("repairs"), kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT)
    stack.up()
    return stack
