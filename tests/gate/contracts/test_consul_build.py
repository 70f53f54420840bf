"""No Go module of the toolchain, and no Consul that it builds, has the two modules without an open-source license."""

import mmap
import re
import subprocess

import pytest

from tests.support.releases import working_tree
from tests.support.stack import PROJECT_DIR
from tools import toolchain
from tools.toolchain import parts
from tools.toolchain.part_kinds import ConsulPart

EXCLUDED = re.compile(rb"github\.com/hashicorp/consul/(?:envoyextensions|troubleshoot)")
BUILT = [part for part in parts.ALL if isinstance(part, ConsulPart)]


def test_no_go_module_requires_them():
    files = [*working_tree("*go.sum"), *working_tree("*go.mod")]
    assert "tools/toolchain/go/consul-previous/go.sum" in files
    assert [file for file in files if EXCLUDED.search((PROJECT_DIR / file).read_bytes())] == []


@pytest.mark.parametrize("part", BUILT, ids=lambda part: part.name)
def test_no_binary_has_them(part):
    program = toolchain.binary(part.name)
    assert f"Consul v{part.version}" in subprocess.check_output([program, "version"], text=True)
    # A Go program names its modules, and the package of each function.
    with program.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as code:
        assert code.find(b"dep\tgithub.com/hashicorp/consul/api\t") > 0
        assert EXCLUDED.findall(code) == []
