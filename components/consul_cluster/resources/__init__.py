"""What the cluster consists of: keys and certificates, agents, volumes, Services and Jobs."""
