"""Updates that fail, are refused, or meet what others have changed."""
