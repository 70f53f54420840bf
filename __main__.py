"""The stack: read the settings, create one ConsulCluster, export its outputs."""

# ruff: noqa: E402 - the collector's threshold must be set before the imports
import gc

# With the default of 700, the collector visits the classes of Pulumi's SDKs again and again.
gc.set_threshold(100_000)

import pulumi

from components import ConsulCluster, Settings

cluster = ConsulCluster("consul", Settings.from_config(pulumi.get_project()))
for name, value in cluster.outputs().items():
    pulumi.export(name, value)
