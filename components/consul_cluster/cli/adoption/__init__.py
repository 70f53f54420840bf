"""Recreate the lost state of a stack from the running cluster."""
