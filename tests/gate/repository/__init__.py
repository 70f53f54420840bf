"""The manual's links and examples, the package's structure, and the outputs of a preview."""
