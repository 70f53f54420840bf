"""Each way to run Pulumi against each kind of failure: docs/how-to/pipelines.md."""
