"""What this program relies on in Pulumi, Consul and other tools, without a cluster."""
