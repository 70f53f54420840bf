"""Config entries that teams keep in the ConfigMaps of their namespaces. See README.md beside this file."""
