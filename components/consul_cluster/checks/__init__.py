"""What an update observes, and what it decides."""
