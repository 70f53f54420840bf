"""All that relies on the internals of Pulumi, or on its order of steps. Its tests: tests/preview/test_engine.py."""
