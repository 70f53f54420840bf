"""Run the pre-flight check's script with a fake `consul` and `curl`, and a clock that takes no time."""

import subprocess
from collections.abc import Collection
from pathlib import Path

from consul_cluster import agents
from consul_cluster.jobs import SCRIPTS
from consul_cluster.kubernetes.scripts import read_script
from consul_cluster.settings import MOST_SERVERS
from tests.support.autopilot import AUTOPILOT_HEADER, autopilot_server
from tests.support.scripts import fake_clock, write_program

# The agents are ready for the declared keys, and the servers for the declared version.
READY = "check_gossip() { :; }\ncheck_version() { :; }\nfile_has_declared_keys() { :; }\n"
SCRIPT = READY + read_script(
    agents.SCRIPTS / "servers.sh",
    *(SCRIPTS / name for name in ("expired.sh", "unready_servers.sh", "preflight.sh")),
)

REFUSED_BY_AGENT = "dial tcp 10.244.1.2:8501: connect: connection refused"
REFUSED_BY_DNS = "lookup consul-0 on 10.96.0.10:53: read udp 10.96.0.10:53: read: connection refused"


def preflight(
    folder: Path,
    *,
    before: int = 3,
    after: int = 3,
    dead: Collection[int] = (),
    leader: int = 0,
    allowed: bool = False,
    voters: Collection[int] | None = None,
    unseen: Collection[int] = (),
    quorum: int | None = None,
    doubts: int = 0,
    started: str = "2020-01-01T00:00:00.5Z",
    returns: Collection[int] = (),
    silent: int = 0,
    crashing: Collection[int] = (),
) -> tuple[int, str, list[str]]:
    """Run the script on a cluster of `before` servers of which `after` stay.

    `unseen` servers are dead too, but autopilot does not know it yet. `quorum` is autopilot's MinQuorum. After each
    leave, autopilot takes all servers for unhealthy in `doubts` answers. `started` is when the leader's process
    started. Servers that have left vote again at autopilot's next reconciliations: at each one a server of `returns`.
    For `silent` seconds, DNS does not answer. The pods of `crashing` servers, which are dead, exist.

    Return the exit code, the output, and the calls that change the cluster. A server that leaves is a non-voter
    afterwards.
    """
    raft = range(before) if voters is None else voters
    for server in raft:
        status = "leader" if server == leader else "voter"
        (folder / f"server-{server}").write_text(autopilot_server(server, status, healthy=server not in dead))
    (folder / "header").write_text(AUTOPILOT_HEADER)
    gone = "|".join(f"consul-{server}" for server in (*dead, *unseen)) or "none"
    resolves = f"[ $(wc -l < {folder}/ticks) -gt {silent} ]" if silent else ":"
    refused = "|".join(f"consul-{server}" for server in crashing) or "none"
    write_program(
        folder,
        "consul",
        f"""
name=${{CONSUL_HTTP_ADDR#https://}}; name=${{name%%.*}}
case "$*" in
*get-config*) echo "MinQuorum = {before if quorum is None else quorum}" ;;
*-format=json) echo '"StableSince": "{started}",' ;;
*"autopilot state")
    if [ -s {folder}/doubts ]; then
        sed -i 1d {folder}/doubts
        cat {folder}/header {folder}/server-* | sed '/Healthy: /s/true/false/'
    else
        cat {folder}/header {folder}/server-*
    fi ;;
*list-peers)
    {resolves} || {{ echo "lookup $name.consul.here.svc: i/o timeout" >&2; exit 1; }}
    case $name in
    {refused}) echo "{REFUSED_BY_AGENT}" ;;
    *) echo "lookup $name.consul.here.svc: no such host" ;;
    esac >&2
    exit 1 ;;
leave)
    case $name in {gone}) exit 1 ;; esac
    echo "$name leaves" >> {folder}/calls
    yes | head -n {doubts} > {folder}/doubts
    sed -i 's/ leader$/ voter/; s/ voter$/ non-voter/' {folder}/server-${{name#*-}} ;;
*transfer-leader*)
    echo "$*" >> {folder}/calls
    sed -i 's/ leader$/ voter/' {folder}/server-*; sed -i 's/ voter$/ leader/' {folder}/server-0 ;;
force-leave*) echo "$*" >> {folder}/calls; rm {folder}/server-${{2#*-}} ;;
*) echo "$*" >> {folder}/calls ;;
esac
""",
    )
    # A server that is dead, or that does not exist, does not answer.
    write_program(
        folder,
        "curl",
        f"{resolves} || {{ echo 'Resolving timed out' >&2; exit 28; }}\n"
        f'for word in "$@"; do case $word in https://*) name=${{word#https://}};; esac; done; name=${{name%%.*}}\n'
        f"case $name in {gone}) echo refused >&2; exit 7;; esac\n"
        f"[ -e {folder}/server-${{name#*-}} ] || {{ echo refused >&2; exit 7; }}\necho '[\"10.96.0.1:8300\"]'",
    )
    (folder / "returns").write_text("".join(f"{server}\n" for server in returns))
    return run(folder, after, allowed=allowed)


def without_answer(folder: Path, why: str) -> None:
    """Let no server answer: `consul` fails with this message."""
    write_program(folder, "curl", "echo 'Connection timed out' >&2; exit 28")
    write_program(folder, "consul", f"echo '{why}' >&2; exit 1")


def run(folder: Path, servers: int, *, allowed=False, starts_over=False, pause=4) -> tuple[int, str, list[str]]:
    fake_clock(folder)
    # Each sleep takes `pause` seconds, which saves looks at the servers: each starts many processes.
    sleep = f"""
printf '%{pause}s' | tr ' ' '\\n' >> {folder}/ticks
[ $1 = 12 ] && [ -s {folder}/returns ] || exit 0
sed -i 's/ non-voter$/ voter/' {folder}/server-$(head -n 1 {folder}/returns)
sed -i 1d {folder}/returns"""
    write_program(folder, "sleep", sleep)
    (folder / "calls").touch()
    environment = {
        "PATH": f"{folder}:/usr/bin:/bin",
        "SERVERS": " ".join(f"consul-{server}" for server in range(servers)),
        "EVERY_SERVER": " ".join(f"consul-{server}" for server in range(MOST_SERVERS)),
        "CONSUL_HTTP_ADDR": "https://consul.here.svc:8501",
        "CONSUL_CACERT": "/tls/ca.pem",
        "ALLOW_DEGRADED": str(allowed).lower(),
        "STARTS_OVER": str(starts_over).lower(),
        "TIMEOUT": "20",
        "RELOAD_TIMEOUT": "100",
    }
    result = subprocess.run(
        ["sh", "-c", SCRIPT], env=environment, capture_output=True, text=True, check=False, timeout=60
    )
    assert result.stderr == ""
    calls = [call for call in (folder / "calls").read_text().splitlines() if "set-config" not in call]
    return result.returncode, result.stdout, calls
