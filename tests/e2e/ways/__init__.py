"""Each way to run Pulumi against each kind of failure: docs/pipelines.md."""
