"""What the pods of other projects get: the sidecar that registers them, and the policies that add it."""
