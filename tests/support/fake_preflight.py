"""Run the pre-flight check's script with a fake `consul` and `curl`, and a clock that takes no time."""

from collections.abc import Collection, Mapping
from pathlib import Path

from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.settings import MOST_SERVERS
from tests.support.autopilot import autopilot_server, autopilot_state, fake_curl
from tests.support.image import functions_of, run_in_image
from tests.support.scripts import fake_clock, write_program

# The agents are ready for the declared keys, and the servers for the declared version.
READY = "check_keys() { :; }\ncheck_version() { :; }\nfile_has_declared_keys() { :; }\n"
SCRIPT = functions_of(SCRIPTS / "preflight.sh") + READY + "main"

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
    without_log: Mapping[int, str] | None = None,
    calls_left: Mapping[int, int] | None = None,
) -> tuple[int, str, list[str]]:
    """Run the script on a cluster of `before` servers of which `after` stay.

    `unseen` servers are dead too, but autopilot does not know it yet. `quorum` is autopilot's MinQuorum. After each
    leave, autopilot takes all servers for unhealthy in `doubts` answers. `started` is when the leader's process
    started. Servers that have left vote again at autopilot's next reconciliations: at each one a server of `returns`.
    For `silent` seconds, DNS does not answer. The pods of `crashing` servers, which are dead, exist. The
    servers `without_log` answer, but are unhealthy; the value is the key in the metadata of their nodes. The servers in
    `calls_left` crash after they have answered so many calls.

    Return the exit code, the output, and the calls that change the cluster. A server that leaves is a non-voter
    afterwards.
    """
    without_log = without_log or {}
    raft = range(before) if voters is None else voters
    for server in raft:
        status = "leader" if server == leader else "voter"
        (folder / f"server-{server}").write_text(
            autopilot_server(server, status, healthy=server not in (*dead, *without_log), since=started)
        )
    for server, calls in (calls_left or {}).items():
        (folder / f"consul-{server}.left").write_text("\n" * calls)
    left = f"{folder}/$name.left"
    runs = f"[ ! -e {left} ] || {{ [ -s {left} ] && sed -i 1d {left}; }} || {{ echo refused >&2; exit 7; }}"
    gone = "|".join(f"consul-{server}" for server in (*dead, *unseen)) or "none"
    resolves = f"[ $(wc -l < {folder}/ticks) -gt {silent} ]" if silent else ":"
    refused = "|".join(f"consul-{server}" for server in crashing) or "none"
    write_program(
        folder,
        "consul",
        f"""
name=$*; name=${{name#*https://}}; name=${{name%%.*}}
case "$*" in
*list-peers*)
    {resolves} || {{ echo "lookup $name.consul.here.svc: i/o timeout" >&2; exit 1; }}
    case $name in
    {refused}) echo "{REFUSED_BY_AGENT}" ;;
    *) echo "lookup $name.consul.here.svc: no such host" ;;
    esac >&2
    exit 1 ;;
leave*)
    case $name in {gone}) exit 1 ;; esac
    echo "$name leaves" >> {folder}/calls
    seq {doubts} > {folder}/doubts
    sed -i 's/"leader"/"voter"/; s/"voter"/"non-voter"/' {folder}/server-${{name#*-}} ;;
*transfer-leader*)
    echo "$*" >> {folder}/calls
    sed -i 's/"leader"/"voter"/' {folder}/server-*; sed -i 's/"voter"/"leader"/' {folder}/server-0 ;;
force-leave*) echo "$*" >> {folder}/calls; rm {folder}/server-${{2#*-}} ;;
*set-config*) name=${{CONSUL_HTTP_ADDR#*//}}; name=${{name%%.*}}; {runs}; echo "$*" >> {folder}/calls ;;
*) echo "$*" >> {folder}/calls ;;
esac
""",
    )
    doubted = f"""if [ -s {folder}/doubts ]; then sed -i 1d {folder}/doubts; sed 's/true/false/'; else cat; fi"""
    answers = {
        **{
            f"*-{server}.*/agent/self": f"""echo '{{"Meta": {{"{key}": ""}}}}'""" for server, key in without_log.items()
        },
        "*/status/peers": f"echo '{[*raft]}'",
        "*/autopilot/configuration?stale": f"""echo '{{"MinQuorum": {before if quorum is None else quorum}}}'""",
        "*/autopilot/state": autopilot_state(f"cat {folder}/server-* | {doubted}"),
    }
    # A server that is dead, or that does not exist, does not answer.
    silence = f"""{resolves} || {{ echo 'Resolving timed out' >&2; exit 28; }}
case $name in {gone}) false ;; *) [ -e {folder}/server-${{name#*-}} ] ;; esac || {{ echo refused >&2; exit 7; }}"""
    fake_curl(folder, answers, f"{silence}\n{runs}")
    (folder / "returns").write_text("".join(f"{server}\n" for server in returns))
    return run(folder, after, allowed=allowed)


def without_answer(folder: Path, why: str) -> None:
    """Let no server answer: `consul` fails with this message."""
    write_program(folder, "curl", "echo 'Connection timed out' >&2; exit 28")
    write_program(folder, "consul", f"echo '{why}' >&2; exit 1")


def run(folder: Path, servers: int, *, allowed=False, starts_over=False) -> tuple[int, str, list[str]]:
    fake_clock(folder)
    # Each sleep takes 6 seconds, so TIMEOUT allows the three looks that the script needs. Each starts many processes.
    sleep = f"""
printf '%6s' | tr ' ' '\\n' >> {folder}/ticks
[ $1 = 12 ] && [ -s {folder}/returns ] || exit 0
sed -i 's/non-voter/voter/' {folder}/server-$(head -n 1 {folder}/returns)
sed -i 1d {folder}/returns"""
    write_program(folder, "sleep", sleep)
    (folder / "calls").touch()
    environment = {
        "SERVERS": " ".join(f"consul-{server}" for server in range(servers)),
        "EVERY_SERVER": " ".join(f"consul-{server}" for server in range(MOST_SERVERS)),
        "SERVER_SERVICE": "consul.here.svc",
        "HTTPS_PORT": "8501",
        "ELECTION_SECONDS": "0",
        "ALLOW_DEGRADED": str(allowed).lower(),
        "STARTS_OVER": str(starts_over).lower(),
        "TIMEOUT": "20",
        "RELOAD_TIMEOUT": "100",
    }
    code, said = run_in_image(folder, ["sh", "-c", SCRIPT], environment)
    calls = [call for call in (folder / "calls").read_text().splitlines() if "set-config" not in call]
    return code, said, calls
