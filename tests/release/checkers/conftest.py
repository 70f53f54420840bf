"""A stack on the real engine, without a Kubernetes cluster."""

import pytest

from tests.support.stack import Stack


@pytest.fixture
def stack(tmp_path):
    """Return a new stack without settings."""
    return Stack(tmp_path / "stack")
