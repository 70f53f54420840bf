"""Bring back a cluster after the disks of a majority of its servers are lost, or those of all."""
