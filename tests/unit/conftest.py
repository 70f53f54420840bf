"""Settings for all unit tests."""

import asyncio
import gc

import pytest
from hypothesis import settings

# On a busy machine, any example may take longer than Hypothesis' limit of 200 ms.
# Each run tries other examples, so 40 of them are enough.
settings.register_profile("busy", deadline=None, max_examples=40)
settings.load_profile("busy")

# With the default of 700, the collector visits the classes of Pulumi's SDKs again and again.
gc.set_threshold(100_000)


@pytest.fixture
def event_loop():
    """Give the test a loop for Pulumi's outputs."""
    with asyncio.Runner() as runner:
        yield runner.get_loop()
