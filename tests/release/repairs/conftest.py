"""One development stack. Each test but the last leaves it healthy, after an update that has succeeded."""

import pytest

from tests.support.fixtures import cluster, consul
from tests.support.local_kubernetes import created_stack
from tests.support.settings import E2E_DEVELOPMENT


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    return created_stack(cluster, tmp_path_factory.mktemp("repairs"), E2E_DEVELOPMENT)
