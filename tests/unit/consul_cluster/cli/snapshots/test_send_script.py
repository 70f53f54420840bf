"""`kubectl exec` can lose input without an error, and Consul would store the rest of a value."""

import subprocess

import pytest

from consul_cluster.cli.snapshots.transactions import _SEND
from tests.support.scripts import write_program


@pytest.mark.parametrize(
    ("arrived", "expected"),
    [("value", (0, "sent kv/key\n", "")), ("val", (1, "", "Only 3 of 5 bytes have reached the pod\n"))],
)
def test_only_a_complete_value_is_sent(tmp_path, arrived, expected):
    write_program(tmp_path, "api", 'for path; do :; done; echo "sent $path"')
    result = subprocess.run(
        ["/bin/sh", "-ec", _SEND, "sh", "kv/key", "5"],
        env={"PATH": f"{tmp_path}:/usr/bin:/bin"},
        input=arrived,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (result.returncode, result.stdout, result.stderr) == expected
