"""The stack: read the settings, create one ConsulCluster, export its outputs."""

import pulumi

from components import ConsulCluster, Settings
from consul_cluster.engine.stack import stack_config

cluster = ConsulCluster("consul", Settings.of_stack(*stack_config()))
for name, value in cluster.outputs().items():
    pulumi.export(name, value)
