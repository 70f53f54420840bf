"""A stock Debian 13 with this working tree in a folder. Scripts run in it on this kernel, or on its own in QEMU."""

import os
import shutil
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.support.releases import copy_working_tree
from tools import toolchain
from tools.commands import run
from tools.toolchain import parts
from tools.toolchain.part_kinds import GoPart

# What the README asks for, and what a machine needs to boot. There is no Go.
_PACKAGES = "python3,python3-venv,make,iproute2,mount,ca-certificates,systemd-sysv,kmod,udev,linux-image-amd64"
_CHECKOUT = "root/consul"
_CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
_REGISTRY_VARIABLES = ("PIP_INDEX_URL", "GOPROXY", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")
_INSTALL_LIMIT_SECONDS = 900

_PREAMBLE = f"""
set -euo pipefail
export HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin PIP_CERT={_CERTIFICATES}
cd /{_CHECKOUT}
"""

# Not chroot: a process that enters the mount namespace of a node would get the host's root.
_ENTER = """
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
pivot_root . mnt
umount --lazy /mnt
exec bash -c "$2"
"""

_UNIT = """
[Unit]
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
Type=oneshot
ExecStart=/bin/bash -c 'bash /root/test.sh 2>&1 | cat > /dev/ttyS1'
"""


@dataclass(frozen=True)
class Debian13:
    """The installation in `folder`/root. Logs and the disk of the virtual machine are beside it."""

    folder: Path

    @property
    def root(self) -> Path:
        """Return its root folder."""
        return self.folder / "root"

    def install(self) -> None:
        """Install Debian's packages, with this machine's name resolution and trusted certificates."""
        keyring = _tools() / "usr/share/keyrings/debian-archive-keyring.gpg"
        options = ["--variant=minbase", f"--include={_PACKAGES}", f"--keyring={keyring}"]
        # In a namespace, so that an interrupted debootstrap leaves no mounts.
        _tool(["unshare", "--mount", "debootstrap", *options, "trixie", self.root], _INSTALL_LIMIT_SECONDS)
        shutil.copy("/etc/hosts", self.root / "etc")
        shutil.copy(ssl.get_default_verify_paths().cafile or _CERTIFICATES, f"{self.root}{_CERTIFICATES}")

    def add_project(self) -> None:
        """Copy the working tree, and the compiled Go parts of `make up`, which do not depend on the distribution."""
        copy_working_tree(self.root / _CHECKOUT)
        if kubectl := toolchain.users_kubectl():
            shutil.copy(kubectl, self.root / "usr/bin")
        names = [part.name for part in toolchain.cluster_parts() + parts.ENGINE if isinstance(part, GoPart)]
        # Ask for the folders: they have other names if this machine's Go is not the pinned one.
        program = f"from tools.toolchain.parts import named; print(*(named(name).folder for name in {names}))"
        for name, folder in zip(names, self.run(f'python3 -c "{program}"', 60).split(), strict=True):
            built, copy = toolchain.part_folder(name), self.root / folder.lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            link = ["--link"] if built.stat().st_dev == self.root.stat().st_dev else []
            run(["cp", "--archive", *link, "--no-target-directory", built, copy])

    def run(self, script: str, limit_seconds: int) -> str:
        """Run a script in the checkout, on this machine's kernel; return its output. Its processes end with it."""
        env = {name: value for name, value in os.environ.items() if name.upper() in _REGISTRY_VARIABLES}
        # The cgroups are the host's, in which the user's own cluster has the default name and folder.
        env |= {"DEVCLUSTER_NAME": f"debian13-{os.getpid()}", "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
        command = [*unshare, "sh", "-e", "-c", _ENTER, "sh", self.root, _PREAMBLE + script]
        log = self.folder / "script.log"
        with log.open("w") as output:
            try:
                subprocess.run(
                    command,
                    env=env,
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    timeout=limit_seconds,
                    check=True,
                )
            except (subprocess.TimeoutExpired, subprocess.CalledProcessError) as error:
                raise AssertionError(f"{script}\n{log.read_text()}") from error
        return log.read_text()

    def boot(self, script: str, limit_seconds: int) -> str:
        """Boot a copy without a network, run a script as a service of systemd, and return its output."""
        (self.root / "root/test.sh").write_text(_PREAMBLE + script)
        (self.root / "etc/systemd/system/test.service").write_text(_UNIT)
        disk, console, log = (self.folder / name for name in ("disk.img", "console.log", "machine.log"))
        kernel = "root=/dev/vda rw console=ttyS0 mitigations=off panic=-1 systemd.wants=test.service"
        qemu: list[str | Path] = [
            # Emulation in software also works where the tests themselves run in a virtual machine.
            *("qemu-system-x86_64", "-accel", "tcg,thread=multi", "-cpu", "Nehalem", "-smp", "2", "-m", "6G"),
            *("-nodefaults", "-display", "none", "-no-reboot"),
            *("-L", _tools() / "usr/share/qemu", "-L", _tools() / "usr/share/seabios"),
            *("-kernel", self.root / "vmlinuz", "-initrd", self.root / "initrd.img", "-append", kernel),
            *("-drive", f"file={disk},if=virtio,format=raw,cache=unsafe"),
            *("-serial", f"file:{console}", "-serial", f"file:{log}"),
        ]
        try:
            _tool(["mkfs.ext4", "-q", "-d", self.root, disk, "16G"], _INSTALL_LIMIT_SECONDS)
            _tool(qemu, limit_seconds)
        finally:
            disk.unlink(missing_ok=True)
            for file in filter(Path.exists, (console, log)):  # pytest shows them if the test fails
                print(file.read_text(errors="replace")[-10_000:])
        return log.read_text()


def _tools() -> Path:
    return toolchain.part_folder("debian-machine") / "root"


def _tool(command: list[str | Path], limit_seconds: int) -> None:
    """Run a program of the unpacked packages."""
    root = _tools()
    libraries = [root / folder / "x86_64-linux-gnu" for folder in ("usr/lib", "lib")]
    env = os.environ | {
        "PATH": f"{root.with_name('bin')}:/usr/sbin:/usr/bin:/sbin:/bin",
        "LD_LIBRARY_PATH": ":".join(map(str, libraries)),
        "DEBOOTSTRAP_DIR": str(root / "usr/share/debootstrap"),
        "QEMU_MODULE_DIR": str(libraries[0] / "qemu"),
    }
    run(command, env=env, limit_seconds=limit_seconds, stdin="")
