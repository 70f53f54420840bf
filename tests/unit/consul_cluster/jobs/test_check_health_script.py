"""The health check's script, with a fake `consul`."""

import re
import subprocess
from pathlib import Path

import pytest

from consul_cluster.jobs import SCRIPTS
from consul_cluster.kubernetes.scripts import read_script
from tests.support.scripts import fake_clock, write_program

# The gossip keys are those declared.
ROTATED = "rotate() { :; }\n"
SCRIPT = ROTATED + read_script(SCRIPTS / "expired.sh", SCRIPTS / "certificates.sh", SCRIPTS / "check_health.sh")

VALIDITY = {
    "SERVER": "start date: Nov  9 20:38:04 2026 GMT\nexpire date: Nov  9 20:38:04 2027 GMT",
    "CLIENT": "start date: Nov  9 20:38:05 2026 GMT\nexpire date: Nov  9 20:38:05 2027 GMT",
}
OTHER = "start date: Nov 9 20:38:04 2025 GMT"
UNIT = "trusts CA 1 2 key 3"

MEMBERS = """\
Node             Address        Status  Type    Build   Protocol  DC   Partition  Segment
consul-0         10.0.0.1:8301  alive   server  1.22.6  2         dc1  default    <all>
consul-1         10.0.0.2:8301  alive   server  1.22.6  2         dc1  default    <all>
consul-2         10.0.0.3:8301  alive   server  1.22.6  2         dc1  default    <all>
consul-client-0  10.0.0.4:8301  alive   client  1.22.6  2         dc1  default    <default>
gone             10.0.0.5:8301  left    client  1.22.6  2         dc1  default    <default>
"""
PEERS = """\
Node      ID  Address        State     Voter  RaftProtocol  Commit Index  Trails Leader By
consul-0  a   10.0.0.1:8300  follower  true   3             20            0 commits
consul-1  b   10.0.0.2:8300  leader    true   3             20            -
consul-2  c   10.0.0.3:8300  follower  true   3             20            0 commits
"""


def check(
    folder: Path,
    members: str,
    peers: str,
    code: int = 0,
    curl: str = "",
    unit: str | None = None,
    answers: int = 0,
    **changes: str,
) -> tuple[int, str]:
    """Return the script's exit code and output, after three seconds on a fake clock.

    All agents serve their current certificates, unless the script `curl`, with the address in $at, says otherwise. With
    a `unit`, the script knows only the unit in their subject. `consul members` ends with `code` after `answers` calls.
    `changes` are changed environment variables.
    """
    write_program(
        folder,
        "curl",
        f"""for at in "$@"; do :; done; echo "$at" >> {folder}/asked
{curl}
case $at in *client*) echo '{VALIDITY["CLIENT"]}' ;; *) echo '{VALIDITY["SERVER"]}' ;; esac | sed 's/^/*  /' >&2""",
    )
    (folder / "members").write_text(members)
    (folder / "peers").write_text(peers)
    write_program(
        folder,
        "consul",
        f"""case "$1 $2" in
members*) echo >> {folder}/calls; cat {folder}/members; [ $(wc -l < {folder}/calls) -le {answers} ] || exit {code} ;;
*raft) cat {folder}/peers ;;
*autopilot) echo "$*" > {folder}/autopilot ;;
force-leave*) echo "$2" >> {folder}/dismissed ;;
esac""",
    )
    fake_clock(folder)
    environment = {
        "PATH": f"{folder}:/usr/bin:/bin",
        "CLIENTS": "1",
        "SERVERS": "consul-0 consul-1 consul-2",
        "TIMEOUT": "3",
        "RELOAD_TIMEOUT": "8",
        "OUTSIDE_AGENTS": "vm-1 vm-2",
        "HTTPS_PORT": "8501",
        "CONSUL_HTTP_ADDR": "https://servers",
        "CONSUL_CACERT": "/tls/ca.pem",
    }
    for role, service, ports in (("SERVER", "consul", "8501 8503 8300"), ("CLIENT", "consul-client", "8501 8503")):
        environment[f"{role}_VALIDITY"] = VALIDITY[role]
        environment |= {f"{role}_SERVICE": f"{service}.here.svc", f"{role}_PORTS": ports}
    if unit:
        del environment["SERVER_VALIDITY"], environment["CLIENT_VALIDITY"]
        environment["CERTIFICATE_UNIT"] = unit
    result = subprocess.run(
        ["sh", "-c", SCRIPT], env=environment | changes, capture_output=True, text=True, check=False
    )
    assert result.stderr == ""
    return result.returncode, result.stdout


def test_a_cluster_that_matches_the_declaration_is_healthy(tmp_path: Path) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS)
    assert code == 0
    assert "healthy" in said
    set_config = "operator autopilot set-config -min-quorum=3 -server-stabilization-time=10s\n"
    assert (tmp_path / "autopilot").read_text() == set_config


def test_only_a_client_that_is_removed_and_has_stopped_is_made_to_leave(tmp_path: Path) -> None:
    removed = "".join(f"consul-client-{n}  10.0.1.{n}:8301  alive  client  1.22.6\n" for n in (1, 2))
    # Neither the declared client nor the first removed one answers at its address.
    curl = "case $at in ::10.0.0.4: | ::10.0.1.1:) exit 7 ;; ::* | {*) exit ;; esac"
    check(tmp_path, MEMBERS + removed, PEERS, curl=curl)
    assert (tmp_path / "dismissed").read_text() == "consul-client-1\n"
    assert re.findall("{.*", (tmp_path / "asked").read_text()) == ['{"Node":"consul-client-1"}']


@pytest.mark.parametrize(
    ("members", "peers", "complaint"),
    [
        (MEMBERS.replace("alive   client", "failed  client"), PEERS, "client:consul-client-0 is not alive"),
        (MEMBERS.replace("left ", "alive"), PEERS, "client:gone is not expected"),
        (MEMBERS, PEERS.replace("leader  ", "follower"), "Raft has no leader"),
        (
            MEMBERS,
            PEERS.replace("follower  true   3             20            0", "follower  false  3  20  0", 1),
            "vote",
        ),
        (MEMBERS, PEERS + PEERS.splitlines()[1].replace("consul-0", "consul-9"), "Raft's peers are not"),
        (MEMBERS, PEERS.rpartition("consul-2")[0], "server:consul-2 is not a voter"),
        ("", PEERS, "server:consul-0 is not alive"),
    ],
)
def test_each_difference_is_named(tmp_path: Path, members: str, peers: str, complaint: str) -> None:
    code, said = check(tmp_path, members, peers)
    assert code == 1
    assert complaint in said


def test_every_agent_must_serve_its_current_certificate_at_every_port(tmp_path: Path) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS)
    assert code == 0, said
    servers = {f"https://consul-{n}.consul.here.svc:{port}/" for n in range(3) for port in (8501, 8503, 8300)}
    clients = {f"https://consul-client-0.consul-client.here.svc:{port}/" for port in (8501, 8503)}
    assert set((tmp_path / "asked").read_text().split()) == servers | clients


def test_clients_that_nobody_names_are_not_confirmed(tmp_path: Path) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS, code=1, answers=1)
    assert code == 1
    assert "Not every agent serves its current certificate" in said


def test_each_of_many_clients_is_checked(tmp_path: Path) -> None:
    client = MEMBERS.splitlines()[4]
    servers, clients = MEMBERS.partition(client)[0], (client.replace("client-0", f"client-{n}") for n in range(5000))
    # No port, because a call for each client would take a minute.
    many = {"CLIENTS": "5000", "CLIENT_PORTS": ""}
    assert check(tmp_path, servers + "\n".join(clients), PEERS, **many) == (0, "The cluster is healthy\n")
    code, said = check(tmp_path, MEMBERS, PEERS, **many)
    assert code == 1
    assert said.splitlines()[-1] == "client:consul-client-999 is not alive"
    assert len(said.splitlines()) == 21


def test_a_client_that_is_no_longer_declared_is_checked(tmp_path: Path) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS, CLIENTS="0")
    assert code == 0, said
    assert "https://consul-client-0.consul-client.here.svc:8503/" in (tmp_path / "asked").read_text()


def test_a_daemon_set_may_have_any_number_of_clients(tmp_path: Path) -> None:
    more = MEMBERS + MEMBERS.splitlines()[4].replace("client-0", "client-x") + "\n"
    code, said = check(tmp_path, more, PEERS)
    assert code == 0, said
    assert "https://consul-client-x.consul-client.here.svc:8503/" in (tmp_path / "asked").read_text()


def test_agents_outside_kubernetes_may_be_alive_or_away(tmp_path: Path) -> None:
    outside = "vm-1             10.9.0.1:8301  alive   client  1.22.6  2         dc1  default    <default>\n"
    code, said = check(tmp_path, MEMBERS + outside, PEERS)
    assert code == 0, said
    assert "vm-1" not in (tmp_path / "asked").read_text()
    code, said = check(tmp_path, MEMBERS + outside.replace("client", "server"), PEERS)
    assert (code, "server:vm-1 is not expected" in said) == (1, True)


@pytest.mark.parametrize(
    ("curl", "complaint"),
    [
        (f"case $at in *-1.*:8300*) echo '*  {OTHER}' >&2; exit ;; esac", f"another certificate, {OTHER}"),
        ("case $at in *-1.*:8300*) echo 'curl: (28) timed out' >&2; exit 28 ;; esac", "curl: (28) timed out"),
    ],
    ids=["another certificate", "no certificate"],
)
def test_an_agent_that_does_not_serve_its_current_certificate_is_named(
    tmp_path: Path, curl: str, complaint: str
) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS, curl=curl)
    assert code == 1
    assert said == (
        f"Not every agent serves its current certificate after 8 s:\nconsul-1.consul.here.svc:8300: {complaint}\n"
    )


def serves(subject: str) -> str:
    """Return a script for `check`: each agent serves a certificate with this subject."""
    return f"""echo "*  subject: {subject}" >&2; echo "*  issuer: OU={UNIT}; CN=another" >&2"""


@pytest.mark.parametrize("unit", ["trusts CA 1", "trusts CA 2 1", UNIT])
@pytest.mark.parametrize(
    "subject",
    ["OU={}; CN=server.dc1.consul", "OU = {}, CN = server.dc1.consul", "CN=server.dc1.consul; OU={}"],
    ids=["curl's form", "OpenSSL's form", "another order"],
)
def test_a_certificate_can_be_known_by_its_unit_alone(tmp_path: Path, subject: str, unit: str) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS, curl=serves(subject.format(unit)), unit=unit)
    assert code == 0, said


def test_agents_without_the_unit_of_their_current_certificate_are_named(tmp_path: Path) -> None:
    others = {
        "consul-0.consul.here.svc:8501": "trusts CA 1 2",
        "consul-1.consul.here.svc:8503": "trusts CA 1 2 key 31",
        "consul-2.consul.here.svc:8300": "trusts CA 2 1 key 3",
    }
    cases = [f"*{at}*) {serves(f'OU={other}; CN=a')} ;;" for at, other in others.items()]
    cases += ["*client*:8503*) echo 'curl: (28) timed out' >&2; exit 28 ;;", f"*) {serves(f'OU={UNIT}; CN=a')} ;;"]
    code, said = check(tmp_path, MEMBERS, PEERS, curl=f"case $at in {' '.join(cases)} esac", unit=UNIT)
    assert code == 1
    assert said.splitlines()[1:] == [
        *(f"{at}: another certificate, {other}" for at, other in others.items()),
        "consul-client-0.consul-client.here.svc:8503: curl: (28) timed out",
    ]


def test_at_most_five_addresses_are_named(tmp_path: Path) -> None:
    code, said = check(tmp_path, MEMBERS, PEERS, curl=f"echo '*  {OTHER}' >&2; exit")
    assert code == 1
    assert said.count(".svc:") == 5


def test_an_unreachable_api_is_named(tmp_path: Path) -> None:
    code, said = check(tmp_path, "Error retrieving members: connection refused", PEERS, code=1)
    assert code == 1
    assert "connection refused" in said
