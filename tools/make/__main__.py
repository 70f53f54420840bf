"""Run the recipe of a target of the Makefile."""

import argparse
import os
import sys
from collections.abc import Callable
from pathlib import Path
from subprocess import CalledProcessError

from tools.errors import ToolError
from tools.make import recipes
from tools.make.variables import Variables, check_names, check_own_backend

RECIPES: dict[str, Callable[[Variables], None]] = {
    "known": check_names,
    "own": check_own_backend,
    "development": recipes.check_settings_file,
    "same": recipes.check_recorded_location,
    "unlocked": recipes.remove_stale_locks,
    "commands": recipes.write_commands,
    "kind": recipes.kind,
    "up": recipes.up,
    "down": recipes.down,
    "env": recipes.env,
    "preview": recipes.preview,
}


def main() -> int:
    """Run the recipe that the arguments name, and return the exit status."""
    parser = argparse.ArgumentParser(prog="tools.make", description=__doc__)
    for variable in ("cluster", "stack", "state", "venv", "kind-name"):
        parser.add_argument(f"--{variable}", required=True)
    parser.add_argument("recipe", choices=RECIPES)
    parser.add_argument("options", nargs=argparse.REMAINDER, help="for preview only: options of consul-cluster preview")
    parsed = parser.parse_args()
    state, venv = Path(parsed.state), Path(parsed.venv).absolute()
    given = Variables(parsed.cluster, parsed.stack, state, venv, parsed.kind_name, os.environ)
    try:
        RECIPES[parsed.recipe](given, *parsed.options)
    except CalledProcessError as failed:  # the program has printed its own message
        return failed.returncode if failed.returncode > 0 else 128 - failed.returncode
    except (ToolError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
