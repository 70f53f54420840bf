"""Ctrl-C ends the command `consul-cluster` with a message."""

import os
import subprocess
import sys

import pytest

from tests.support.scripts import write_program

# A background job, as in CI, starts with SIGINT ignored.
START = """
import signal
signal.signal(signal.SIGINT, signal.default_int_handler)
from consul_cluster.cli.__main__ import main
main()
"""


@pytest.mark.parametrize("moment", ["imports", "command"])
def test_ctrl_c_ends_without_stack_frames(tmp_path, moment):
    if moment == "imports":
        (tmp_path / "typer.py").write_text("import signal; signal.raise_signal(signal.SIGINT)")
    else:
        write_program(tmp_path, "pulumi", "kill -INT $PPID; exec /bin/sleep 5")
    command, env = [sys.executable, "-c", START, "status", "dev"], os.environ | {"PATH": str(tmp_path)}
    ended = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr.strip()) == (130, "Interrupted.")
