"""Data and applications move here from other clusters."""
