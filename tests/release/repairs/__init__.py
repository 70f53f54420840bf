"""Rare states that an update must refuse or repair: what others have started, restored or deleted."""
