"""The shell and the programs of Consul's image, on this machine."""

import shlex
import subprocess
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path

from consul_cluster.resources.kubernetes.scripts import IMAGE_PROGRAMS, read_program
from tests.support.scripts import write_program
from tools import toolchain
from tools.toolchain import consul_archive

image_command = cache(consul_archive.command)


def image_path(folder: Path, *, busybox_shell: bool = False) -> str:
    """Return a PATH with the programs in `folder`, and then only those that the pre-flight check demands of an image.

    The shell is this machine's by default: that of busybox ignores the PATH for its own commands, such as `sleep`.
    """
    image, busybox = folder / "image", toolchain.binary("busybox")
    if not image.exists():
        image.mkdir(parents=True)
        others = {
            "sh": busybox if busybox_shell else "/bin/sh",
            "consul": toolchain.part_folder("consul") / "bin/consul",
        }
        for name in ("sh", *IMAGE_PROGRAMS):
            if name in ("curl", "jq"):
                write_program(image, name, f'exec {shlex.join(image_command(name))} "$@"')
            else:
                (image / name).symlink_to(others.get(name, busybox))
    return f"{folder}:{image}"


def functions_of(program: Path) -> str:
    """Return a program without the call of its `main`."""
    return read_program(program).rstrip().rpartition("\n")[0] + "\n"


def run_in_image(folder: Path, command: Sequence[str | Path], environment: Mapping[str, str]) -> tuple[int, str]:
    """Run a command with `image_path`. Return its exit code, and what its container would log."""
    variables = {"PATH": image_path(folder), "CONSUL_CACERT": "ca.pem", "CONSUL_HTTP_ADDR": "http://own", **environment}
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    result = subprocess.run(command, env=variables, text=True, check=False, timeout=120, **options)
    assert ": not found" not in result.stdout, "a program is missing in IMAGE_PROGRAMS"
    assert "jq: " not in result.stdout
    return result.returncode, result.stdout
