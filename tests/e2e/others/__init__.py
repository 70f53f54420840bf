"""What people, platforms and backup tools do to a running cluster."""
