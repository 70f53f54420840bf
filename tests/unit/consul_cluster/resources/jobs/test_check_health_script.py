"""The health check with members and certificates that tests/gate/pods has not: many, of other kinds, in other forms."""

import json
from pathlib import Path

import pytest

from consul_cluster.resources.jobs import SCRIPTS
from tests.support.autopilot import fake_curl
from tests.support.image import functions_of, run_in_image
from tests.support.scripts import fake_clock, write_program

# The gossip keys are those declared, and no agent has crashed.
SCRIPT = functions_of(SCRIPTS / "check_health.sh") + "rotate_keys() { :; }\ncrash() { :; }\nmain"
UNIT = "trusts CA 1 2 key 3"
HEALTHY = (0, "The cluster is healthy\n")


def member(name: str, role: str = "node", address: str = "10.0.0.1") -> dict:
    return {"Name": name, "Addr": address, "Status": 1, "Tags": {"role": role}}


SERVERS = [member(f"consul-{ordinal}", "consul") for ordinal in range(3)]
PEERS = [{"Node": f"consul-{ordinal}", "Leader": ordinal == 1, "Voter": True} for ordinal in range(3)]


def check(folder: Path, others=(), peers=PEERS, serves: str = "", subject: str = f"OU={UNIT}", **changes: str):
    """Return the exit code and the output. `serves` is shell code that runs before an agent names its `subject`."""
    (folder / "members").write_text(json.dumps([*SERVERS, *others]))
    answers = {
        "*/agent/members": f"cat {folder}/members",
        "*/raft/configuration": f"echo '{json.dumps({'Servers': peers})}'",
        "*": f'echo "$*" >>{folder}/asked; {serves}\necho "*  subject: {subject}" >&2; echo "*  issuer: OU={UNIT}" >&2',
    }
    fake_curl(folder, answers)
    write_program(folder, "consul", "")
    fake_clock(folder)
    environment = {
        "SERVERS": "consul-0 consul-1 consul-2",
        "CLIENTS": "0",
        "OUTSIDE_AGENTS": "vm-1 vm-2",
        "SERVER_SERVICE": "consul.here.svc",
        "CLIENT_SERVICE": "consul-client.here.svc",
        "SERVER_PORTS": "8501 8503 8300",
        "CLIENT_PORTS": "8501 8503",
        "CERTIFICATE_UNIT": UNIT,
        "TIMEOUT": "1",
        "RELOAD_TIMEOUT": "1",
    }
    return run_in_image(folder, ["sh", "-c", SCRIPT], environment | changes)


@pytest.mark.parametrize(
    ("peers", "complaint"),
    [
        ([peer | {"Leader": False} for peer in PEERS], "Raft has no leader"),
        ([PEERS[0] | {"Voter": False}, *PEERS[1:]], "server:consul-0 is not a voter"),
        ([*PEERS, PEERS[0] | {"Node": "consul-9"}], "not the declared servers: consul-0 consul-1 consul-2 consul-9"),
    ],
)
def test_each_difference_in_raft_is_named(tmp_path: Path, peers: list[dict], complaint: str) -> None:
    code, said = check(tmp_path, peers=peers)
    assert (code, complaint in said) == (1, True)


def test_each_of_many_clients_is_checked(tmp_path: Path) -> None:
    # No port, because a call for each client would take a minute.
    many = {"CLIENTS": "5000", "CLIENT_PORTS": ""}
    assert check(tmp_path, [member(f"consul-client-{ordinal}") for ordinal in range(5000)], **many) == HEALTHY
    code, said = check(tmp_path, **many)
    assert (code, len(said.splitlines()), said.splitlines()[-1]) == (1, 21, "client:consul-client-999 is not alive")


def test_the_clients_of_a_daemon_set_are_checked_at_their_address(tmp_path: Path) -> None:
    assert check(tmp_path, [member("consul-client-12345", address="fd00::1")]) == HEALTHY
    asked = "--connect-to ::[fd00::1]: --output /dev/null https://consul-client-12345.consul-client.here.svc:8503/"
    assert asked in (tmp_path / "asked").read_text()


def test_agents_outside_kubernetes_may_be_alive_or_away(tmp_path: Path) -> None:
    assert check(tmp_path, [member("vm-1")]) == HEALTHY
    assert "vm-1" not in (tmp_path / "asked").read_text()
    code, said = check(tmp_path, [member("vm-1", "consul")])
    assert (code, "server:vm-1 is not expected" in said) == (1, True)


@pytest.mark.parametrize("unit", ["trusts CA 1", "trusts CA 2 1", UNIT])
@pytest.mark.parametrize(
    "subject",
    ["OU={}; CN=server.dc1.consul", "OU = {}, CN = server.dc1.consul", "CN=server.dc1.consul; OU={}"],
    ids=["curl's form", "OpenSSL's form", "another order"],
)
def test_a_certificate_can_be_known_by_its_unit_alone(tmp_path: Path, subject: str, unit: str) -> None:
    assert check(tmp_path, subject=subject.format(unit), CERTIFICATE_UNIT=unit) == HEALTHY


@pytest.mark.parametrize("other", ["trusts CA 1 2", "trusts CA 1 2 key 31", "trusts CA 2 1 key 3"])
def test_at_most_five_ports_with_another_certificate_are_named(tmp_path: Path, other: str) -> None:
    code, said = check(tmp_path, subject=f"OU={other}; CN=a")
    assert (code, said.count(f": another certificate, {other}\n")) == (1, 5)


def test_a_port_that_does_not_answer_is_named(tmp_path: Path) -> None:
    _, said = check(tmp_path, serves="case $url in *-1.*:8300/) echo 'curl: (28) timed out' >&2; exit 28 ;; esac")
    assert said.splitlines()[1:] == ["consul-1.consul.here.svc:8300: curl: (28) timed out"]


@pytest.mark.parametrize(("periods", "closed"), [(2, False), (3, True)])
def test_udp_counts_as_closed_if_probes_fail_in_three_periods(tmp_path: Path, periods: int, closed: bool) -> None:
    check(tmp_path)
    logged = "[WARN] memberlist: Was able to connect to consul-1 over TCP but UDP probes failed, network may be"
    count = f"echo >>{tmp_path}/periods; [ $(wc -l <{tmp_path}/periods) -gt {periods} ] || echo '{logged}'"
    write_program(tmp_path, "consul", f"[ $1 = monitor ] || {{ echo No leader; exit 1; }}; {count}")
    code, said = run_in_image(tmp_path, ["sh", "-c", SCRIPT], {"SERVERS": "consul-0", "TIMEOUT": "20"})
    assert (code, "a server reaches consul-1 only over TCP" in said, "No leader" in said) == (1, closed, True)


def test_expired_certificates_get_time_to_be_reloaded(tmp_path: Path) -> None:
    check(tmp_path)
    write_program(tmp_path, "consul", "echo 'x509: certificate has expired'; exit 1")
    environment = {"SERVERS": "consul-0", "TIMEOUT": "5", "RELOAD_TIMEOUT": "30"}
    code, said = run_in_image(tmp_path, ["sh", "-c", SCRIPT], environment)
    assert (code, int(said.partition(" after ")[2].split()[0]) >= 33) == (1, True)
