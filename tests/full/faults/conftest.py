"""The files run in the order of their numbers.

Clients crash only in the last file, because the health check of a later update would report such a crash.
"""

import pytest

from tests.support.fixtures import apps, cluster, consul
from tests.support.settings import E2E_DEVELOPMENT, REGISTERING
from tests.support.stack import Stack


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    stack = Stack(tmp_path_factory.mktemp("stack"), kubeconfig=cluster.kubeconfig)
    stack.configure(E2E_DEVELOPMENT | REGISTERING)
    stack.up()
    return stack
