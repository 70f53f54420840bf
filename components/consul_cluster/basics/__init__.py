"""Names, labels, versions and arithmetic that every part uses. They need neither the settings nor Pulumi."""
