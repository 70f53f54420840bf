"""Each file with a cluster has its own Kubernetes, and creates its own `stack`."""

from tests.support.fixtures import consul
