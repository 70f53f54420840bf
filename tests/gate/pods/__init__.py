"""The programs that run in pods, with a real Consul on the loopback."""
