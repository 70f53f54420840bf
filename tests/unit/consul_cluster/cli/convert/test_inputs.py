"""Folders, the output of `kubectl get`, and input that is large or deep."""

import gc
import json
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from consul_cluster.cli.commands import app
from consul_cluster.cli.convert.yaml_text import MOST_BYTES
from tests.support.conversions import Converted, pod, resource, service


def convert(*arguments: object, text: str = "") -> Any:
    return CliRunner().invoke(app, ["convert", *map(str, arguments)], input=text, catch_exceptions=False)


def live(made: dict[str, Any], owner: str = "", **spec: Any) -> dict[str, Any]:
    owners = {"ownerReferences": [{"kind": "Job", "name": owner, "controller": True}]} if owner else {}
    added = {"uid": "1", "resourceVersion": "2", "managedFields": [{"manager": "kubectl"}], **owners}
    return made | {"metadata": made["metadata"] | added, "spec": made["spec"] | spec, "status": {"phase": "Running"}}


def listed(*items: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "List", "items": items}


def test_a_folder_is_read_as_kubectl_reads_it(tmp_path: Path) -> None:
    (tmp_path / "below").mkdir()
    for name, made in {"a.yml": pod("a"), "b.json": pod("b"), "c.txt": pod("c"), "below/d.yaml": pod("d")}.items():
        (tmp_path / name).write_text(json.dumps(made))
    result = convert("--manifests", tmp_path, tmp_path / "a.yml")
    assert [result.stdout.count(f"app: {name}") for name in "abcd"] == [1, 1, 0, 0]
    assert f"subfolders are not read: name those that have values or manifests\n    {tmp_path}" in result.stderr


def test_a_folder_without_files_is_an_error(tmp_path: Path) -> None:
    result = convert(tmp_path)
    assert (result.exit_code, "no .yaml" in result.stderr) == (1, True)


@pytest.mark.parametrize(("name", "exit_code"), [("", 1), ("kustomization.yaml", 3)])
def test_a_kustomization_names_its_command(tmp_path: Path, name: str, exit_code: int) -> None:
    (tmp_path / "kustomization.yaml").write_text("resources: [a.yaml]")
    result = convert(tmp_path / name)
    assert result.exit_code == exit_code
    assert f"kubectl kustomize {tmp_path} | consul-cluster convert -" in result.stderr


@pytest.mark.parametrize("written", [json.dumps, yaml.safe_dump])
def test_live_objects_convert_as_their_manifests_do(written: Any) -> None:
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "web"}}
    template = {key: pod(container={"image": "web"})[key] for key in ("metadata", "spec")}
    marked = template | {"metadata": template["metadata"] | {"labels": {"app": "web", "controller-uid": "1"}}}
    builtin = service("kubernetes") | {"metadata": {"name": "kubernetes", "namespace": "default"}}
    items = [
        live(job | {"spec": {"template": marked}}, selector={"matchLabels": {"controller-uid": "1"}}),
        live(pod("web-x", connect_inject_status="injected"), "web"),
        live(service(), clusterIP="10.0.0.7", clusterIPs=["10.0.0.7"]),
        live(builtin),
    ]
    result, expected = Converted(written(listed(*items))), Converted(job | {"spec": {"template": template}}, service())
    assert (result.objects, result.config) == (expected.objects, expected.config)
    assert "web-x" not in result.to_do


def test_an_address_that_the_author_chose_stays() -> None:
    chosen = live(service("fixed"), clusterIP="10.0.0.8")
    applied = {"kubectl.kubernetes.io/last-applied-configuration": '{"spec": {"clusterIP": "10.0.0.8"}}'}
    chosen["metadata"]["annotations"] = applied
    result = Converted(chosen, live(service(), clusterIP="None"))
    assert [each["spec"]["clusterIP"] for each in result.objects] == ["10.0.0.8", "None"]
    assert "last-applied" not in result.manifests


def test_a_missing_owner_and_a_pod_with_sidecars_are_to_dos() -> None:
    result = Converted(live(pod("a"), "nightly"), live(pod("b", connect_inject_status="injected")))
    assert result.objects == []
    assert [text for text in ("Job/nightly", "the chart's sidecars") if text not in result.to_do] == []


def test_the_items_of_a_typed_list_get_its_kind() -> None:
    item = {key: pod()[key] for key in ("metadata", "spec")}
    assert Converted({"apiVersion": "v1", "kind": "PodList", "items": [item]}).annotations()["port"] == "8080"


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("a: " + "[" * 5000 + "]" * 5000, "100 levels"),
        ('{"a":' * 200 + "1" + "}" * 200, "100 levels"),
        ('{"a":' * 100_000 + "1" + "}" * 100_000, "100 levels"),
        ("a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(200)), "100 levels"),
        ("a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(60)), "aliases"),
        ("a0: &a0 {x: 1}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(40)), "aliases"),
        (f"a: &a {'x' * 9000}\nb: [{'*a, ' * 9000}]", "aliases"),
        ("#" * (MOST_BYTES + 1), "16 MiB"),
    ],
    ids=range(8),
)
def test_input_beyond_a_limit_is_refused_with_that_cause(text: str, cause: str) -> None:
    result = convert("-", text=text)
    assert (result.exit_code, result.stdout) == (1, "")
    assert cause in result.stderr


def test_the_work_grows_in_proportion() -> None:
    def calls(count: int) -> int:
        objects: list[Any] = []
        for name in (f"app{index}" for index in range(count)):
            objects += [pod(name, connect_service_upstreams="app0:2000"), resource("ServiceDefaults", name)]
            objects.append(service(name) | {"spec": {"selector": {"app": name}}})
        counted = 0

        def count_call(*_: object) -> None:
            nonlocal counted
            counted += 1

        text, profiler = json.dumps(listed(*objects)), sys.getprofile()
        # Collect the garbage of earlier tests now, or the profiler would count its finalizers.
        gc.collect()
        sys.setprofile(count_call)
        try:
            Converted(text)
        finally:
            sys.setprofile(profiler)
        return counted

    # The first run also fills caches.
    _, few, some, many = map(calls, (2, 2, 22, 42))
    assert many - some < 1.02 * (some - few)
