"""The pre-flight check and the health check, in a real cluster."""

import re
import time

import pytest

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.resources.agents.memory import NEED_METRICS
from consul_cluster.resources.consul.acl_tokens import GENERATION_META
from consul_cluster.resources.jobs import SCRIPTS
from consul_cluster.resources.kubernetes.scripts import IMAGE_PROGRAMS, shell
from tests.support.consul import wait_for
from tests.support.loopback_cluster import CLIENT_SERVICE, LoopbackCluster, gossip_key, loopback_cluster

HEALTHY = (0, "The cluster is healthy\n")
READY = "The servers may be updated\n"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The last tests take agents away."""
    with loopback_cluster(tmp_path_factory.mktemp("checks"), clients=2) as running:
        yield running


def health(cluster: LoopbackCluster, **changes: str) -> tuple[int, str]:
    dates = {
        "start": cluster.leaf.certificate.not_valid_before_utc,
        "expire": cluster.leaf.certificate.not_valid_after_utc,
    }
    validity = "\n".join(f"{kind} date: {date:%b} {date.day:2} {date:%T %Y} GMT" for kind, date in dates.items())
    environment = {
        "CLIENTS": "2",
        "OUTSIDE_AGENTS": "",
        "CLIENT_SERVICE": CLIENT_SERVICE,
        "SERVER_PORTS": "8300 8501 8503",
        "CLIENT_PORTS": "8501 8503",
        "SERVER_VALIDITY": validity,
        "CLIENT_VALIDITY": validity,
        "GENERATION_META": GENERATION_META,
        "TOKEN_GENERATION": "1",
        "CHANGE_STARTED": "2020-01-01T00:00:00Z",
        "ROLLOUT_SECONDS": "600",
        "TIMEOUT": "60",
        "RELOAD_TIMEOUT": "60",
    }
    return cluster.run(shell(SCRIPTS / "check_health.sh"), **environment | changes)


def preflight(cluster: LoopbackCluster, *arguments: str, **changes: str) -> tuple[int, str]:
    environment = {
        "EVERY_SERVER": "consul-0 consul-1 consul-2 consul-3",
        "OLDEST_SOURCE": "1.20.0",
        "ALLOW_DEGRADED": "false",
        "STARTS_OVER": "false",
        "TIMEOUT": "60",
        "RELOAD_TIMEOUT": "60",
        "ELECTION_SECONDS": "30",
    }
    return cluster.run(shell(SCRIPTS / "preflight.sh", *arguments), **environment | changes)


def test_the_image_must_have_the_programs_and_accept_the_configuration(cluster, tmp_path):
    def check(*programs: str) -> tuple[int, str]:
        environment = {"IMAGE": "own:1", "PROGRAMS": " ".join(programs), "CONFIG_DIR": str(tmp_path)}
        return cluster.run(shell(SCRIPTS / "check_image.sh"), **environment)

    (tmp_path / "server.json").write_text('{"data_dir": "/tmp"}')
    assert check(*IMAGE_PROGRAMS) == (0, "")
    code, said = check("jq", "yq", "getent")
    assert (code, said.partition(". ")[0]) == (1, "image = own:1 cannot be used: it lacks these programs: yq getent")
    (tmp_path / "server.json").write_text('{"data_dri": "/tmp"}')
    code, said = check()
    assert (code, said.startswith("Consul refuses server.json"), "data_dri" in said) == (1, True, True)


def test_a_memory_limit_below_the_need_of_an_agent_is_refused(cluster):
    def check(server_mib: int, client_mib: int, **changes: str) -> tuple[int, list[str]]:
        limits = {"SERVER_MEMORY": str(server_mib * 2**20), "CLIENT_MEMORY": str(client_mib * 2**20)}
        code, said = preflight(
            cluster, NEED_METRICS="|".join(NEED_METRICS), CLIENT_SERVICE=CLIENT_SERVICE, **limits, **changes
        )
        return code, sorted(re.findall(r"(\S+) needs \d+Mi, and limits.memory in \w+Resources is 8Mi", said))

    assert check(8, 512) == (1, ["consul-0", "consul-1", "consul-2"])
    assert check(512, 8) == (1, ["consul-client-0", "consul-client-1"])
    assert check(512, 8, ALLOW_DEGRADED="true") == (0, ["consul-client-0", "consul-client-1"])
    assert check(512, 512) == (0, [])


def test_a_cluster_that_matches_the_declaration_passes_both(cluster):
    assert health(cluster) == HEALTHY
    code, said = preflight(cluster)
    assert (code, said.endswith(READY)) == (0, True), said
    assert preflight(cluster, "servers") == preflight(cluster, "keys") == (0, "")


@pytest.mark.parametrize(
    ("changes", "complaint"),
    [
        ({"CLIENTS": "3"}, "client:consul-client-2 is not alive"),
        ({"CLIENT_SERVICE": "other.here.svc", "CLIENTS": "0"}, "client:consul-client-0 is not expected"),
        ({"SERVERS": "consul-0 consul-1 consul-3"}, "server:consul-3 is not a voter"),
        ({"CLIENT_VALIDITY": "other"}, "consul-client-0.consul-client.here.svc:8503: another certificate, start date"),
        ({"CERTIFICATE_UNIT": "trusts CA 1"}, "consul-0.consul.here.svc:8300: another certificate, CN=agent"),
        ({"TOKEN_GENERATION": "2"}, "consul-client-1 uses tokens of the generation 1"),
        ({"GENERATION_META": "other"}, "consul-0 uses tokens of the generation unknown"),
        ({"GOSSIP_FINGERPRINTS": "other"}, "does not have the declared keys yet"),
    ],
)
def test_the_health_check_names_each_difference(cluster, changes, complaint):
    code, said = health(cluster, TIMEOUT="0", RELOAD_TIMEOUT="0", **changes)
    assert (code, complaint in said) == (1, True), said


def test_the_gossip_keys_rotate_one_step_at_a_time(cluster):
    (old,), new = cluster.keys, gossip_key()
    code, said = preflight(cluster, GOSSIP_FINGERPRINTS=fingerprint(new))
    assert code == 1
    assert f"Not every member has the key with the fingerprint {fingerprint(new)}" in said
    assert f"5 of 5 members use the key with the fingerprint {fingerprint(old)}" in said
    for keys in ([old, new], [new, old], [new]):
        cluster.declare_keys(keys)
        assert preflight(cluster, "keys") == (0, "")
        assert health(cluster, OUTSIDE_AGENTS="") == HEALTHY
        # A member sometimes misses the gossip query, so ask again.
        (pool,) = wait_for("answer of every member", lambda: cluster.get("operator/keyring"))
        assert (pool["Keys"], pool["PrimaryKeys"]) == (dict.fromkeys(keys, 5), {keys[0]: 5})


def test_an_agent_that_this_change_has_started_must_not_have_crashed(cluster):
    starts = cluster.folder / "consul-client-0" / "starts"

    def restart():
        cluster.kill("consul-client-0")
        cluster.start("consul-client-0")
        wait_for("client", lambda: cluster.get("catalog/nodes", "consul-client-0"))

    restart()
    code, said = health(cluster)
    assert (code, said.startswith("consul-client-0 has crashed, and started again")) == (1, True), said
    assert health(cluster, CHANGE_STARTED="2099-01-01T00:00:00Z") == HEALTHY
    # The first crash came at once, so only the age of the last one decides.
    starts.write_text("1600000000\n" * 2)
    restart()
    assert "has crashed" in health(cluster)[1]
    time.sleep(1)
    assert health(cluster, ROLLOUT_SECONDS="1") == HEALTHY
    # As in a pod that has run for years since its change.
    starts.write_text("1600000000\n")
    restart()
    assert health(cluster) == HEALTHY
    # As in a new pod.
    starts.unlink()
    restart()
    assert health(cluster) == HEALTHY


def test_a_removed_client_leaves_when_it_has_stopped(cluster):
    def status() -> int:
        return next(each["Status"] for each in cluster.get("agent/members") if each["Name"] == "consul-client-1")

    assert (health(cluster, CLIENTS="1"), status()) == (HEALTHY, 1)
    cluster.kill("consul-client-1")
    assert health(cluster, CLIENTS="1") == HEALTHY
    wait_for("leave", lambda: status() == 3)


def test_only_the_last_server_may_be_down(cluster):
    cluster.kill("consul-1")
    cluster.leader()
    code, said = preflight(cluster, TIMEOUT="0")
    assert (code, "No server was changed" in said) == (1, True)
    wait_for("finding", lambda: "consul-1 is not a healthy voter" in preflight(cluster, "servers")[1])
    cluster.start("consul-1")
    cluster.wait_until_healthy()
    cluster.kill("consul-2")
    code, said = preflight(cluster)
    assert (code, "no other server restarts before this one votes" in said, said.endswith(READY)) == (0, True, True)


def test_servers_that_are_no_longer_declared_leave_raft(tmp_path):
    with loopback_cluster(tmp_path) as cluster:
        code, said = preflight(cluster, SERVERS="consul-0")
        assert (code, [line for line in said.splitlines() if "Raft" in line]) == (
            0,
            ["consul-2 has left Raft", "consul-1 has left Raft"],
        ), said
        assert [server["Node"] for server in cluster.get("operator/raft/configuration")["Servers"]] == ["consul-0"]
        assert cluster.get("operator/autopilot/configuration")["MinQuorum"] == 1
