"""Start the command `consul-cluster`, or `python -m consul_cluster.cli`."""

import gc
import signal
import sys

_INTERRUPTED = 128 + signal.SIGINT


def main() -> None:
    """Run the command. Ctrl-C ends it with a message, also during the imports."""
    try:
        from consul_cluster.cli.commands import app

        # The collector would visit all imported classes again, in the command and at its exit.
        gc.freeze()
        app()
    except KeyboardInterrupt:
        pass
    except SystemExit as ended:
        # Typer turns Ctrl-C into this exit code.
        if ended.code != _INTERRUPTED:
            raise
    print("Interrupted.", file=sys.stderr)
    sys.exit(_INTERRUPTED)


if __name__ == "__main__":
    main()
