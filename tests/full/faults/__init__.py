"""Faults under load, scaling, and recovery from lost disks."""
