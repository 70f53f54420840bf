"""All that relies on the internals of Pulumi, or on its order of steps. The scenario `contracts` tests it."""
