"""What the stack's state says about a cluster: its record, in all formats, and its resources. Pure."""
