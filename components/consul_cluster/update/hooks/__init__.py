"""The hooks, for what only the engine knows: whether it creates, updates or replaces a resource."""
