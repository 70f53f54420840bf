"""The name of the rules sync. Pure."""

RULES_SYNC = "rules-sync"
"""The role of the pods that write the teams' config entries."""
