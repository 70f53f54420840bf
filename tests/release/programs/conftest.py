"""One stack serves all programs."""

import pytest

from tests.support.fixtures import cluster
from tests.support.local_kubernetes import created_stack
from tests.support.program_pages import all_settings
from tests.support.programs import WEB_NAMESPACE


@pytest.fixture(scope="package")
def stack(cluster, tmp_path_factory):
    """Return a stack with the settings of all pages, in the namespace that the pages name."""
    settings = all_settings() | {"environment": "development", "storageNodes": ["node-1", "node-2", "node-3"]}
    settings["clientNamespaces"].append(WEB_NAMESPACE)
    return created_stack(cluster, tmp_path_factory.mktemp("programs"), settings)
