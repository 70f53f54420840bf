"""What Consul is told: the agents' configuration, ACL policies and tokens. Pure."""
