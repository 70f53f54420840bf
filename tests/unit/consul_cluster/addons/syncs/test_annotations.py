"""What the Python readers of annotations make of the cases that CEL and jq read too."""

from typing import Any

import pytest

from consul_cluster.addons.syncs.program.annotations import (
    MESH,
    PORT,
    NameRules,
    Problem,
    Registration,
    asks_for_mesh,
    asks_for_transparent_proxy,
    listed_ports,
    listed_upstreams,
    read_service,
)
from consul_cluster.addons.syncs.program.name_owners import name_owners
from consul_cluster.basics.naming import Naming
from consul_cluster.cli.explain.call_paths import addresses_of, is_transparent
from tests.support.annotation_cases import (
    MESH_CASES,
    META_CASES,
    PORT_CASES,
    REFUSED_ON_SERVICES,
    TAG_CASES,
    UPSTREAM_CASES,
    MeshCase,
    pairs,
)
from tests.support.conversions import Converted, pod
from tests.support.services import service

RULES = NameRules(Naming("consul", "consul").reserved_services, name_owners(["bank/vault"], ["billing"]), suffix=False)


def read(**annotations: str) -> Registration | Problem | None:
    made = service("web", **annotations)
    made["metadata"]["namespace"] = "shop"
    return read_service(made, RULES)


def annotated(key: str, text: str, container: dict[str, Any] | None = None, **of_chart: str) -> dict[str, Any]:
    made = pod(container=container, **of_chart)
    made["metadata"]["annotations"][key] = text
    made["spec"]["serviceAccountName"] = "web"
    return made


@pytest.mark.parametrize("case", MESH_CASES, ids=repr)
def test_the_annotation_of_the_mesh(case: MeshCase) -> None:
    assert (asks_for_mesh({MESH: case.text}), asks_for_transparent_proxy(case.text)) == (case.meshed, case.transparent)
    assert listed_upstreams(case.text) == [(name, str(port)) for name, port in case.upstreams]


@pytest.mark.parametrize("case", MESH_CASES, ids=repr)
def test_convert_reads_the_annotation_of_the_mesh(case: MeshCase) -> None:
    virtual = {"env": [{"name": "URL", "value": "http://web.virtual.consul"}]}
    converted = Converted(annotated(MESH, case.text, virtual, connect_inject=""))
    assert ("meshNamespaces" in converted.config) == case.meshed
    assert ("virtual names work only from a transparent proxy" not in converted.to_do) == case.transparent


@pytest.mark.parametrize("case", MESH_CASES, ids=repr)
def test_explain_reads_the_annotation_of_the_mesh(case: MeshCase) -> None:
    made = annotated(MESH, case.text)
    assert is_transparent(made) == case.transparent
    for name, port in case.upstreams:
        assert addresses_of(made, name) == [f"127.0.0.1:{port}"]


@pytest.mark.parametrize(("text", "ports"), PORT_CASES)
def test_ports(text: str, ports: list[int]) -> None:
    assert listed_ports(text) == [*map(str, ports)]
    assert "the pod's port is unknown" not in Converted(annotated(PORT, text)).to_do


@pytest.mark.parametrize(("text", "upstreams"), UPSTREAM_CASES)
def test_named_upstreams(text: str, upstreams: list[tuple[str, int]]) -> None:
    assert listed_upstreams(text) == [(host, str(port)) for host, port in upstreams]


@pytest.mark.parametrize(("text", "tags"), TAG_CASES)
def test_tags(text: str, tags: list[str]) -> None:
    assert isinstance(found := read(tags=text), Registration)
    assert found.tags == (*tags,)


@pytest.mark.parametrize(("text", "meta"), META_CASES)
def test_metadata(text: str, meta: dict[str, str]) -> None:
    assert isinstance(found := read(meta=text), Registration)
    assert found.meta == meta


@pytest.mark.parametrize(("key", "value"), pairs(REFUSED_ON_SERVICES))
def test_the_sync_refuses_a_bad_value_with_its_name(key: str, value: str) -> None:
    assert isinstance(found := read(**{key: value}), Problem)
    assert found.text.startswith(f"annotation consul-cluster/{key} = ")
