"""Settings for all unit tests."""

import gc

from hypothesis import settings

# On a busy machine, any example may take longer than Hypothesis' limit of 200 ms.
# Each run tries other examples, so 40 of them are enough.
settings.register_profile("busy", deadline=None, max_examples=40)
settings.load_profile("busy")

# With the default of 700, the collector visits the classes of Pulumi's SDKs again and again.
gc.set_threshold(100_000)
