"""The kernel modules that a cluster needs."""

import platform
from pathlib import Path

from tools.commands import run
from tools.devcluster.errors import DevclusterError
from tools.devcluster.programs import system_program

_COMMON = (
    *("overlay", "bridge", "veth"),
    # The NetworkPolicy enforcer.
    *("nfnetlink_queue", "xt_NFQUEUE", "nf_tables"),
    # The rules of kube-proxy, and those for host ports.
    *("nf_conntrack", "nf_conntrack_netlink", "nf_nat", "xt_MASQUERADE", "xt_addrtype", "xt_comment", "xt_conntrack"),
    *("xt_mark", "xt_multiport", "xt_nat", "xt_recent", "xt_statistic", "xt_tcpudp"),
)
_BY_IP_VERSION = {
    4: ("ip_tables", "iptable_filter", "iptable_mangle", "iptable_nat", "iptable_raw", "ipt_REJECT"),
    6: ("ip6_tables", "ip6table_filter", "ip6table_mangle", "ip6table_nat", "ip6table_raw", "ip6t_REJECT"),
}

_LOADED = Path("/sys/module")
_INSTALLED = Path("/lib/modules", platform.release(), "modules.dep")
_LIMIT_SECONDS = 60


def needed(ip_version: int) -> tuple[str, ...]:
    """Return the names of the modules for a cluster with IPv4 or IPv6."""
    return _COMMON + _BY_IP_VERSION[ip_version]


def load(ip_version: int) -> bool:
    """Load the modules. Raise DevclusterError with all that cannot be loaded.

    Return False if the kernel's module files are not installed, as in a container. That is no error: the modules may
    be built in, and the kernel loads those of a container's host on demand.
    """
    missing = _not_loaded(ip_version)
    if not missing or not _INSTALLED.exists():
        return not missing
    modprobe = system_program("modprobe")
    if modprobe is None:
        raise DevclusterError(f"`modprobe` is needed to load {', '.join(missing)}: install the package kmod")
    results = {name: run([modprobe, name], check=False, limit_seconds=_LIMIT_SECONDS) for name in missing}
    if failed := [name for name, result in results.items() if result.returncode]:
        raise DevclusterError(
            f"These kernel modules cannot be loaded: {', '.join(failed)}. Allow them in /etc/modprobe.d, install them"
            f" (on Ubuntu: apt-get install linux-modules-extra-{platform.release()}), or boot your distribution's"
            f" standard kernel.\n{results[failed[0]].stderr.strip()}"
        )
    return True


def advice(ip_version: int) -> str:
    """Return what to do about a network that does not start, where `load` cannot check the modules."""
    return f"if the kernel lacks a module, run on the host: modprobe --all {' '.join(_not_loaded(ip_version))}"


def _not_loaded(ip_version: int) -> list[str]:
    """Return the modules that the kernel does not list. It does not list most built-in ones either."""
    return [name for name in needed(ip_version) if not (_LOADED / name).exists()]
