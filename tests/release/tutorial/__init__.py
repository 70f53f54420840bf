"""The commands of both tutorials, in a new checkout."""
