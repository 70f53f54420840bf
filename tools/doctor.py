"""`make doctor`: what this machine lacks for `make up`, and how to get it.

`make up` runs it before anything is installed, so it uses the standard library only.
"""

from __future__ import annotations

import argparse
import importlib.util
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from tools import toolchain
from tools.commands import run
from tools.devcluster import kernel_modules, limits, plan, ports
from tools.devcluster.cgroups import ROOT, Cgroup, check_usable, is_version_2
from tools.devcluster.programs import check_host
from tools.errors import ToolError
from tools.toolchain import apt, cache, golang, parts
from tools.toolchain.part_kinds import DebianPart, GoPart, Part

GIB = 2**30
BUILD_DISK_GIB = 12
"""What the first build needs at most at one time (docs/reference/toolchain.md)."""
CLUSTER_DISK_GIB = 3
"""What the local Kubernetes with the stack dev needs."""
MEMORY_GIB = 5.5
"""The first `make up` takes 5.1 GiB of 24, and less of fewer: then the compilers collect their garbage. A machine that
is sold with 6 GB reports less."""

_ANSWER_SECONDS = 60

_CREATE_NODE = """
ip link add devcluster0 type bridge
ip link add devcluster1 type veth peer name devcluster2
mount -t tmpfs tmpfs /mnt
mkdir /mnt/lower /mnt/upper /mnt/work /mnt/merged
mount -t overlay overlay -o lowerdir=/mnt/lower,upperdir=/mnt/upper,workdir=/mnt/work /mnt/merged
"""

Check = tuple[str, Callable[[], str]]
"""A name, and a function that returns what was found, or raises ToolError with what to do."""


def checks(own_cluster: bool, kind: bool = False) -> Iterator[Check]:
    """Yield the checks for `make up`; with `own_cluster` for CLUSTER=current, and with `kind` for CLUSTER=kind."""
    yield "Python", _python
    engine = toolchain.engine_parts()
    if kind:
        yield "kind", _kind
    if own_cluster or kind:
        yield "kubectl", _kubectl
        if own_cluster:
            yield "Kubernetes", _kubernetes
        if engine:
            yield "Go, to build Pulumi (none is on the PATH)", _go
            yield "disk", lambda: _disk(engine, 0)
        return
    yield "Go", _go
    yield "packages", _apt
    yield "root and programs", _host
    yield "kernel modules", _modules
    yield "kernel", _kernel
    yield "cgroups", _cgroups
    running = _runs_a_cluster()
    if running:
        yield "inotify and ports", lambda: "not checked, because a local Kubernetes already runs"
    else:
        yield "inotify", _inotify
        yield "ports", _ports
    yield "memory", _memory
    yield "disk", lambda: _disk(toolchain.cluster_parts() + engine, 0 if running else CLUSTER_DISK_GIB)


def _python() -> str:
    if importlib.util.find_spec("ensurepip") is None:
        raise ToolError("python3 cannot create virtual environments: apt-get install python3-venv")
    return ".".join(map(str, sys.version_info[:3]))


def _kubectl() -> str:
    if found := shutil.which("kubectl"):
        return found
    raise ToolError("`kubectl` was not found on the PATH: https://kubernetes.io/docs/tasks/tools/")


def _kubernetes() -> str:
    files = os.environ.get("KUBECONFIG", "")
    if files and not any(Path(file).is_file() for file in files.split(os.pathsep)):
        raise ToolError(f"KUBECONFIG = {files} names no file: correct it, or unset it to use ~/.kube/config")
    result = run(
        [_kubectl(), "get", "--raw=/version", "--request-timeout=10s"], check=False, limit_seconds=_ANSWER_SECONDS
    )
    if result.returncode:
        reason = result.stderr.strip().rpartition("\n")[2]
        advice = "Check the network and your login, or choose another context"
        raise ToolError(f"kubectl cannot reach the cluster of its current context. {advice}.\n{reason}")
    return "the cluster of the current context answers"


def _kind() -> str:
    found = shutil.which("kind")
    if found is None:
        raise ToolError(
            "`kind` was not found on the PATH: install Docker and kind "
            "(https://kind.sigs.k8s.io/docs/user/quick-start/). On Debian, `make up` without CLUSTER needs neither"
        )
    result = run([found, "get", "clusters"], check=False, limit_seconds=_ANSWER_SECONDS)
    if result.returncode:
        raise ToolError(
            f"kind cannot reach Docker: install and start it, and let this user use it.\n{result.stderr.strip()}"
        )
    return found


def _go() -> str:
    return golang.users_version() or f"none that is new enough on the PATH; the build downloads {golang.version()}"


def _modules() -> str:
    check_host()
    if kernel_modules.load(4):
        return "loaded"
    return "not checked: this system has no module files, so they must be built in, or come from a container's host"


def _browser() -> str:
    """Return a line about the browser. Only tests need one, so `make up` does not fail without it."""
    part = parts.named("chromium")
    assert isinstance(part, DebianPart)  # noqa: S101 - for the type checker
    try:
        apt.check()
        offered = apt.offered(part.packages)
        if not offered:
            return "! browser, for tests only: not checked, because apt has no package lists: apt-get update"
        return f"✓ browser, for tests only: {'apt' if len(offered) == len(part.packages) else part.substitute()}"
    except ToolError as error:
        return f"! browser, for tests only: {error}"


def _apt() -> str:
    apt.check()
    return "apt"


def _host() -> str:
    check_host()
    return "found"


def _kernel() -> str:
    """Create the namespaces, devices and mounts of a node, which disappear with the process."""
    check_host()
    command = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--net", "--fork", "sh", "-e", "-c", _CREATE_NODE]
    run(command, what="creating namespaces, a bridge, veth devices and an overlay (a container must be privileged)")
    return "namespaces, bridge, veth, overlay"


def _cgroups() -> str:
    check_host()
    check_usable()
    return "version 2" if is_version_2() else "version 1"


def _runs_a_cluster() -> bool:
    try:
        return Cgroup(ROOT).exists
    except ToolError:  # there are no cgroups, as another check says
        return False


def _inotify() -> str:
    needed = limits.INOTIFY_CONTROL_PLANE + plan.DEFAULT_NODES * limits.INOTIFY_PER_NODE
    limits.check_inotify(needed)
    return f"{needed} instances are free"


def _ports() -> str:
    found = [ports.first_free(first) for first in (ports.FIRST_API, ports.FIRST_HTTP, ports.FIRST_HTTPS)]
    return f"{', '.join(map(str, found))} are free for a new cluster"


def _memory() -> str:
    advice = "use another machine, or your own cluster (make up CLUSTER=current)"
    return _enough("memory", golang.MEMORY_BYTES, MEMORY_GIB, advice)


def _disk(needed: tuple[Part, ...], extra_gib: int) -> str:
    """Check the space for a first build. One that was interrupted has used some of it already."""
    folder = cache.root()
    place = next(each for each in (folder, *folder.parents) if each.exists())
    go_parts = [part for part in needed if isinstance(part, GoPart)]
    first = not golang.caches().exists() and not any(part.built for part in go_parts)
    advice = "free some, or set $CONSUL_CLUSTER_CACHE to a folder on another disk"
    needed_gib = (BUILD_DISK_GIB if first else 0) + extra_gib
    return _enough(f"free disk at {place}", shutil.disk_usage(place).free, needed_gib, advice)


def _enough(what: str, there: int, needed_gib: float, advice: str) -> str:
    if there < needed_gib * GIB:
        raise ToolError(f"there are only {there / GIB:.1f} GiB of {what}, and {needed_gib} GiB are needed: {advice}")
    return f"{there / GIB:.0f} GiB"


def main() -> int:
    """Run the checks and print the results; with --quiet, only what is missing. Return 1 if something is."""
    parser = argparse.ArgumentParser(prog="doctor", description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--own-cluster", action="store_true", help="for `make up CLUSTER=current`")
    parser.add_argument("--kind", action="store_true", help="for `make up CLUSTER=kind`")
    parser.add_argument("--quiet", action="store_true", help="print only what is missing")
    arguments = parser.parse_args()
    missing: set[str] = set()
    for name, check in checks(arguments.own_cluster, arguments.kind):
        try:
            found = check()
        except (ToolError, OSError) as error:
            if str(error) not in missing:  # several checks need Go, or root
                print(f"✗ {name}: {error}", file=sys.stderr)
            missing.add(str(error))
        else:
            if not arguments.quiet:
                print(f"✓ {name}: {found}")
    if not (arguments.quiet or arguments.own_cluster or arguments.kind):
        print(_browser())
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
