"""`make up` on a stock Debian 13 without Go. Needs `toolchain build machine` and an x86-64 processor.

The whole stack runs from Debian 13's packages on this machine's kernel. Debian's own kernel, systemd and cgroup v2 run
in an emulator, which is many times slower, so that cluster has one node and one Consul agent. Run no other
cluster beside it: clusters have priority, and would leave the emulator too little processor time.
"""

import re
import shutil
from collections.abc import Iterator

import pytest

from tests.support.debian13 import Debian13
from tools import toolchain
from tools.devcluster import kernel_modules

pytestmark = pytest.mark.timeout(1500)

IN_THE_MACHINE = f"""
PATH=$PWD/.venv/bin:$PATH
step() {{ echo "=== $1"; "${{@:2}}" && echo "exit 0" || echo "exit $?"; }}

# As in a privileged container: the root of the cgroup namespace has processes.
in_container() (
    echo +cpu +cpuset +memory +pids > /sys/fs/cgroup/cgroup.subtree_control
    mkdir /sys/fs/cgroup/$1
    echo 0 > /sys/fs/cgroup/$1/cgroup.procs
    exec unshare --cgroup --mount bash -c "umount -l /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; $2"
)

echo 'install nfnetlink_queue /bin/false' > /etc/modprobe.d/forbidden.conf
step forbidden-doctor make doctor QUIET=--quiet
step forbidden-up devcluster up --nodes 1
rm /etc/modprobe.d/forbidden.conf

step container in_container refused 'set -o pipefail; make doctor QUIET=--quiet 2>&1 | tee /root/advice'
step container-repaired in_container repaired "$(grep -o 'mkdir[^`]*' /root/advice); make doctor QUIET=--quiet"
step doctor make doctor

step first-up devcluster up --nodes 1 --image "$(toolchain consul-image)"
step second-up devcluster up
eval "$(devcluster env)"
step pod kubectl run consul --image {toolchain.CONSUL_IMAGE} --port 8500 --expose --override-type strategic \\
    --overrides '{{"spec": {{"containers": [{{"name": "consul",
        "readinessProbe": {{"tcpSocket": {{"port": 8500}}}}}}]}}}}'
step ready kubectl wait pod/consul --for condition=Ready --timeout 180s
# kube-proxy learns of the ready pod a moment later.
step members timeout 60 kubectl exec consul -- \\
    sh -c 'until consul members -http-addr consul.default.svc.cluster.local:8500; do sleep 1; done'
step modules cat /proc/modules
step ipv6-modules modprobe --all {" ".join(kernel_modules.needed(6))}
step down devcluster down
"""


@pytest.fixture(scope="module")
def debian(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Debian13]:
    debian = Debian13(tmp_path_factory.mktemp("debian13"))
    try:
        debian.install()
        debian.add_project()
        yield debian
    finally:
        shutil.rmtree(debian.root, ignore_errors=True)


@pytest.fixture(scope="module")
def first_up(debian: Debian13) -> str:
    """Return what the first `make up` prints. What it has installed and built stays."""
    try:
        return debian.run("make up; .venv/bin/devcluster status; make down", 900)
    finally:
        debian.run("[ ! -e .venv/bin/devcluster ] || .venv/bin/devcluster down", 120)


@pytest.fixture(scope="module")
def steps(debian: Debian13, first_up: str) -> dict[str, str]:
    """Return what each step in the virtual machine prints, with its exit status as the last line."""
    sections = debian.boot(IN_THE_MACHINE, 900).split("=== ")[1:]
    return dict(section.strip().split("\n", 1) for section in sections)


def test_make_up_ends_with_six_agents_alive(first_up: str) -> None:
    assert sorted(re.findall(r":8301 +alive +(\w+)", first_up)) == ["client"] * 3 + ["server"] * 3, first_up


def test_consul_runs_on_debians_kernel_with_cgroup_v2(steps: dict[str, str]) -> None:
    for name in ("doctor", "first-up", "pod", "ready", "members", "ipv6-modules", "down"):
        assert steps[name].endswith("exit 0"), f"{name}: {steps[name]}"
    assert "✓ cgroups: version 2" in steps["doctor"]
    assert " alive " in steps["members"]
    assert set(kernel_modules.needed(4)) <= set(steps["modules"].split())


def test_a_second_up_knows_the_ports_of_its_cluster(steps: dict[str, str]) -> None:
    assert steps["second-up"].endswith("exit 0"), steps["second-up"]


@pytest.mark.parametrize("step", ["forbidden-doctor", "forbidden-up"])
def test_a_module_that_cannot_be_loaded_is_named(steps: dict[str, str], step: str) -> None:
    assert "cannot be loaded: nfnetlink_queue. Allow them" in steps[step]
    assert "Traceback" not in steps[step]
    assert not steps[step].endswith("exit 0")


def test_doctor_says_how_a_container_can_delegate_controllers(steps: dict[str, str]) -> None:
    assert "✗ cgroups: The cgroup /sys/fs/cgroup cannot delegate controllers" in steps["container"]
    assert steps["container-repaired"] == "exit 0"
