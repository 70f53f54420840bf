"""Show the state of a running cluster, as its agents and Kubernetes report it now."""
