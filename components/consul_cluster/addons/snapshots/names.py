"""The roles of the snapshots' Jobs. Pure."""

SNAPSHOT = "snapshot"
"""The role of the Job and the CronJob that save snapshots."""

SNAPSHOT_TEST = "snapshot-test"
"""The role of the CronJob that tests the last snapshot."""
