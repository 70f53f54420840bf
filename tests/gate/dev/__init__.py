"""The stack dev, from `pulumi up` in a new clone to `pulumi destroy`."""
