"""Run a module as `python -m` does, and end with a message at Ctrl-C: `python -m tools.make.interruptible MODULE …`.

This also covers venv and pip, and the time in which a module is still being imported.
"""

import runpy
import signal
import sys

INTERRUPTED = 128 + signal.SIGINT
"""The exit status after Ctrl-C, as in shells and Typer."""


def main() -> int:
    """Run the module that the first argument names, and return the exit status."""
    del sys.argv[0]
    try:
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
    except KeyboardInterrupt:
        pass
    except SystemExit as ended:
        if ended.code != INTERRUPTED:
            raise
    else:
        return 0
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    print("\nInterrupted. Run the same make command again to continue.", file=sys.stderr)
    return INTERRUPTED


if __name__ == "__main__":
    sys.exit(main())
