"""How the pods of other projects get into the catalog: the sidecar, and the admission policies that add it."""
