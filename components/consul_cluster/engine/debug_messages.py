"""Turn off the SDK's debug messages, which take a tenth of a preview."""

import os

import pulumi.log

_KEEP = "CONSUL_CLUSTER_DEBUG"


def drop_debug_messages() -> None:
    """Drop the debug messages of the whole process, unless $CONSUL_CLUSTER_DEBUG is set.

    The SDK sends several for each resource, and waits for the engine each time, even without `--debug`. Only this
    project's own program calls this function: the component leaves the programs of others alone.
    """

    def drop(*_arguments: object, **_options: object) -> None:
        pass

    if not os.environ.get(_KEEP):
        pulumi.log.debug = drop
