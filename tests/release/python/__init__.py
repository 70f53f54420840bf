"""The syncs on the version of Python that their default image has."""
