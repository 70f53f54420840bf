"""All that relies on the internals of Pulumi, or on its order of steps. Its tests: tests/gate/contracts/test_engine.py."""
