"""A new clone on other people's clusters."""
