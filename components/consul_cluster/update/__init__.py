"""What an update observes, and what it decides: README.md beside this file."""
