"""The files run in the order of their numbers.

Clients crash only in the last file, because the health check of a later update would report such a crash.
"""

import pytest

from tests.support.fixtures import apps, cluster, consul
from tests.support.local_kubernetes import created_stack
from tests.support.settings import E2E_DEVELOPMENT, REGISTERING


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    return created_stack(cluster, tmp_path_factory.mktemp("stack"), E2E_DEVELOPMENT | REGISTERING)
