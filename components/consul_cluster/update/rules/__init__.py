"""The rules that refuse an update, or warn of it. Pure."""
