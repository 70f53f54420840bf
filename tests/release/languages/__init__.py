"""The example in YAML, which uses the component through the plugin for other languages."""
