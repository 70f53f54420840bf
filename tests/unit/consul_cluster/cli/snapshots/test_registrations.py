"""The nodes of another cluster in a snapshot are told from those of this cluster, and from external nodes."""

from typing import Any

from consul_cluster.cli.snapshots.registrations import foreign_nodes


def member(id_: str) -> dict[str, Any]:
    return {"Tags": {"id": id_}}


def registration(name: str, id_: str, check: str | None = None, **meta: str) -> dict[str, Any]:
    return {"Node": name, "ID": id_, "Check": {"CheckID": check} if check else None, "NodeMeta": meta or None}


AGENTS = [registration(name, name[-1], "serfHealth") for name in ("east-0", "east-1")]
OTHERS = [
    registration("mainframe", "", "ping"),
    registration("k8s-sync", "", **{"external-source": "kubernetes"}),
    registration("node-virtual", "", **{"synthetic-node": "true"}),
]


def test_all_agents_and_the_nodes_of_consul_k8s_are_foreign_if_no_agent_is_a_member() -> None:
    foreign = {("east-0", "0"), ("east-1", "1"), ("k8s-sync", ""), ("node-virtual", "")}
    assert foreign_nodes([member("7")], AGENTS + OTHERS) == foreign


def test_only_replaced_agents_are_foreign_in_a_snapshot_of_the_cluster_itself() -> None:
    assert foreign_nodes([member("1"), member("7")], AGENTS + OTHERS) == {("east-0", "0")}
