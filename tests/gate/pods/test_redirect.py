"""The container that redirects a pod's connections, with the real iptables and nft, in a network namespace."""

import json
import os
import shlex
import subprocess
import sys

import pytest

from consul_cluster.addons.mesh import SCRIPTS
from consul_cluster.addons.mesh.names import OUTBOUND_PORT, SIDECAR_GROUP
from consul_cluster.resources.kubernetes.scripts import shell
from tests.support.image import image_command, image_path
from tests.support.scripts import write_program
from tools import toolchain
from tools.toolchain import nft_archive

IPV4, IPV6 = "192.0.2.1", "2001:db8::1"

# Both ends of the link are in the namespace, so no packet leaves it.
NETWORK = f"""
ip link set lo up
ip link add eth0 type veth peer name eth1
ip link set eth0 up
ip link set eth1 up
ip address add {IPV4}/24 dev eth0
ip address add {IPV6}/64 dev eth0 nodad
exec "$@"
"""

# Stands for Envoy and the application. Prints the names of the connections that arrive at Envoy's port.
CONNECTIONS = """
import json, os, select, socket, sys

envoy = socket.create_server(("::", int(sys.argv[1])), family=socket.AF_INET6, dualstack_ipv6=True)
names, callers = {}, []
for name, (group, host, port) in json.loads(sys.argv[2]).items():
    os.setegid(group)
    caller = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    caller.bind(("", 2000 + len(callers)))
    caller.setblocking(False)
    caller.connect_ex((host, port))
    names[caller.getsockname()[1]] = name
    callers.append(caller)
while select.select([envoy], [], [], 0.3)[0]:
    print(names[envoy.accept()[1][1]])
"""


@pytest.fixture
def in_pod(tmp_path):
    """Return a function that runs the container in a new pod, and then a command. It returns what both print."""

    def in_pod(program, command, *, runs=1, capability="+net_admin", **variables):
        if program == "nft":
            write_program(tmp_path, "nft", f'exec {shlex.join(nft_archive.command())} "$@"')
        if program == "iptables":
            (extensions,) = toolchain.part_folder("curl").glob("root/usr/lib/*/xtables")
            multi = shlex.join(image_command("xtables-nft-multi"))
            for name in ("iptables", "ip6tables"):
                write_program(tmp_path, name, f'XTABLES_LIBDIR={extensions} exec {multi} {name} "$@"')
        given = {"POD_IP": IPV4, "MESH": "transparent", "MESH_LABEL": "true"} | variables
        given["PATH"] = image_path(tmp_path, busybox_shell=True)
        container = [
            *("setpriv", f"--bounding-set=-all,{capability}", "env", "-i"),
            *(f"{name}={value}" for name, value in given.items()),
            *shell(SCRIPTS / "redirect.sh", str(OUTBOUND_PORT), str(SIDECAR_GROUP)),
        ]
        script = " && ".join(map(shlex.join, [*[container] * runs, command]))
        pod = ["unshare", "--net", "sh", "-ec", NETWORK, "sh", "sh", "-c", script]
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        path = {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
        result = subprocess.run(pod, env=path, text=True, check=False, timeout=60, **options)
        return result.returncode, result.stdout

    return in_pod


def connecting(own):
    connections = {
        "IPv4": (0, "192.0.2.2", 80),
        "IPv6": (0, "2001:db8::2", 80),
        "DNS": (0, f"{own[:-1]}2", 53),
        "sidecar": (SIDECAR_GROUP, f"{own[:-1]}2", 80),
        "itself": (0, own, 80),
        "loopback": (0, "::1" if ":" in own else "127.0.0.1", 80),
    }
    return [sys.executable, "-I", "-S", "-c", CONNECTIONS, str(OUTBOUND_PORT), json.dumps(connections)]


@pytest.mark.parametrize("program", ["iptables", "nft"])
@pytest.mark.parametrize(("address", "family"), [(IPV4, "IPv4"), (IPV6, "IPv6")])
def test_only_the_applications_connections_in_the_first_family_reach_envoy(in_pod, program, address, family):
    assert in_pod(program, connecting(address), POD_IP=address) == (0, f"{family}\n")


@pytest.mark.parametrize("program", ["iptables", "nft"])
def test_a_second_run_adds_no_rule(in_pod, program):
    code, rules = in_pod(program, [*nft_archive.command(), "--stateless", "list", "ruleset"], runs=2)
    assert (code, rules.count("dport != 53")) == (0, 1), rules


def test_a_debug_copy_needs_no_program_and_is_not_redirected(in_pod):
    assert in_pod(None, connecting(IPV4), MESH_LABEL="") == (0, "")


@pytest.mark.parametrize(
    ("program", "reason"),
    [(None, "neither iptables nor nft"), ("iptables", "kernel needs nftables"), ("nft", "kernel needs nftables")],
)
def test_the_pod_does_not_start_without_its_rules(in_pod, program, reason):
    code, said = in_pod(program, ["true"], capability="-net_admin")
    assert (code, reason in said) == (1, True), said
