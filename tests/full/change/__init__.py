"""Upgrades from earlier versions, and rotations, under load."""
