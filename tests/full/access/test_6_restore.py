"""A scheduled snapshot is restored in full, and the applications come back by themselves."""

from tests.support.applications import instances
from tests.support.consul import wait_for
from tests.support.mesh import wait_for_answers
from tests.support.operations import consul_cluster


def test_a_scheduled_snapshot_is_restored(stack, consul, mesh, tmp_path):
    consul.consul("kv", "put", "restored/kept", "old")
    consul.kubectl("create", "job", "scheduled", "--from=cronjob/consul-snapshot")
    consul.kubectl("wait", "job/scheduled", "--for=condition=Complete", "--timeout=100s")
    for key in ("kept", "added"):
        consul.consul("kv", "put", f"restored/{key}", "new")

    consul_cluster(stack, "fetch", stack.name, tmp_path / "last.snap")
    restarts = consul.restarts("client")
    with consul.watched("client", 3) as missing:
        consul_cluster(stack, "restore", stack.name, tmp_path / "last.snap", "--yes")
    assert consul.restarts("client") == {client: count + 1 for client, count in restarts.items()}
    assert max(missing) <= 1

    consul.wait_healthy(stack.settings["serverReplicas"])
    assert consul.consul("kv", "get", "-recurse", "restored/") == "restored/kept:old\n"
    wait_for("three instances", lambda: len(instances(consul, "app")) == 3)
    wait_for_answers(mesh)
