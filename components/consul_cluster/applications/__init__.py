"""What the pods of other projects get: the sidecar that registers them, the policies that add it, and DNS names."""
