name: consul-cluster
description: Policies for stacks with a ConsulCluster
version: 1.0.0
# Pulumi runs the Python that $PULUMI_PYTHON_CMD names, or else that on the PATH.
runtime: python
