"""The rules sync: ../../../team_rules/README.md."""
