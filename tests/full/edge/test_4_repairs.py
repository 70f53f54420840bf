"""The repair and the end of a peering: docs/how-to/addons/peering.md."""

from tests.support.consul import wait_for
from tests.support.mesh import STORES
from tests.support.operations import consul_cluster
from tests.support.peers import SHARED


def test_a_restore_keeps_the_peering_and_brings_back_the_exports_and_queries_that_its_snapshot_lacks(pair, tmp_path):
    west, file = pair.west, tmp_path / "bare.snap"
    for path in ("config/exported-services/default", f"query/{west.api('query')[0]['ID']}"):
        west.api(path, "DELETE")
    wait_for("end of the export", lambda: not pair.east.imported(SHARED))
    consul_cluster(west.stack, "snapshot", "west", file)
    printed = consul_cluster(west.stack, "restore", "west", file, "--yes")
    # The servers restart for the mesh. That also reconnects the peers, so the leader does not restart again.
    assert "Restarting server 1 of" in printed
    assert "Restarting the leader" not in printed
    assert "to hear from east" in printed
    assert "warning" not in printed
    assert sorted(query["Name"] for query in west.api("query")) == sorted(STORES.values())
    wait_for("export", lambda: pair.east.imported(SHARED), 130)


def test_a_peering_that_one_side_has_deleted_is_mended(pair):
    pair.west.api("peering/east", "DELETE")
    wait_for("message", lambda: "has ended the peering" in pair.east.status())
    pair.peer()
    wait_for("instances", lambda: all(site.imported(SHARED) for site in pair))


def test_the_end_removes_what_was_imported_and_a_handshake_brings_it_back(pair):
    pair.peer("--end")
    assert [(site.api("peerings"), site.imported(SHARED)) for site in pair] == [([], []), ([], [])]
    pair.peer()
    wait_for("instances", lambda: all(site.imported(SHARED) for site in pair))
