"""A Pulumi command that a test gives up leaves no plugin behind."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support import processes
from tests.support.consul import wait_for


def has_ended(pid):
    try:
        return "(zombie)" in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return True


def test_the_time_limit_also_ends_a_child_in_another_process_group(tmp_path):
    command = ["sh", "-c", "setsid sleep 600 & echo $!; wait"]
    with pytest.raises(subprocess.TimeoutExpired) as expired:
        processes.run(command, cwd=tmp_path, env=os.environ, stdin=None, timeout=2)
    wait_for("the child's end", lambda: has_ended(int(expired.value.stdout)))
