"""The tests of the scenario `offline`, with another interpreter."""

import pytest

from tests.full.offline.test_syncs import *  # noqa: F403
from tools import toolchain


@pytest.fixture
def python():
    return [toolchain.part_folder("conda-python") / "bin/python3"]
