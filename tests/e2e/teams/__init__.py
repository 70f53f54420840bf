"""What teams need to move their applications from the Helm chart."""
