"""The values inside the objects of Flux, Argo CD and k3s become settings."""

import random
from functools import reduce
from typing import Any

import pytest
import yaml

from consul_cluster.cli.convert.conversion import converted
from consul_cluster.cli.convert.releases import parameter_keys, with_value
from tests.support.conversions import Converted

VALUES = {"server": {"replicas": 5}}
TEXT = "server:\n  # Two may fail.\n  replicas: 5\n"


def release(group: str, kind: str, name: str = "registry", **spec: Any) -> dict[str, Any]:
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def flux(chart: str = "consul", name: str = "registry", **spec: Any) -> dict[str, Any]:
    return release("helm.toolkit.fluxcd.io", "HelmRelease", name, chart={"spec": {"chart": chart}}, **spec)


def argo(chart: str = "consul", **helm: Any) -> dict[str, Any]:
    return release("argoproj.io", "Application", source={"chart": chart, "helm": helm})


@pytest.mark.parametrize(
    "document",
    [
        flux(values=VALUES),
        flux(values={"consul": VALUES}),
        release("helm.toolkit.fluxcd.io", "HelmRelease", chartRef={"name": "consul"}, values=VALUES),
        release("helm.toolkit.fluxcd.io", "HelmRelease", "consul", values=VALUES),
        argo(values=TEXT),
        argo(values="global: {datacenter: ignored}", valuesObject=VALUES, valueFiles=["values.yaml"]),
        argo(values="server: {replicas: 3}", parameters=[{"name": "server.replicas", "value": "5"}]),
        release("argoproj.io", "Application", sources=[{"ref": "own"}, {"chart": "consul", "helm": {"values": TEXT}}]),
        release(
            "argoproj.io", "Application", source={"repoURL": "https://a.test/consul-helm", "helm": {"values": TEXT}}
        ),
        release("argoproj.io", "ApplicationSet", template=argo(values=TEXT)),
        release("helm.cattle.io", "HelmChart", chart="hashicorp/consul", valuesContent=TEXT),
        release(
            "helm.cattle.io", "HelmChart", chart="https://example.com/consul-1.4.0.tgz", set={"server.replicas": 5}
        ),
    ],
)
def test_a_release_becomes_settings(document: dict[str, Any]) -> None:
    result = Converted(document)
    assert result.config == {"environment": "development", "serverReplicas": 5}
    assert (result.objects, result.to_do) == ([], "")
    assert "because this object installs the chart" in result.printed


@pytest.mark.parametrize("document", [flux("vault", "consul", values=VALUES), argo("consul-esm", values=TEXT)])
def test_a_release_of_another_chart_stays(document: dict[str, Any]) -> None:
    result = Converted(document)
    assert "serverReplicas" not in result.config
    assert result.objects == [document]


@pytest.mark.parametrize(
    ("documents", "reason"),
    [
        ([flux(valuesFrom=[{"kind": "ConfigMap", "name": "more"}])], "spec.valuesFrom"),
        ([flux(postRenderers=[{"kustomize": {}}])], "spec.postRenderers"),
        ([flux(values={"connectInject": {"default": "${MESH}"}})], "template"),
        ([flux("./charts/consul", values={"consul": VALUES})], "charts/consul/values.yaml"),
        ([argo(parameters=[{"name": "[0]", "value": "1"}])], "parameter"),
        ([flux(), flux(name="other")], "several releases"),
        ([argo(valueFiles=["$own/prod.yaml"])], "prod.yaml"),
        ([argo(values="{{- if .big }}\nserver: {}\n")], "spec.source.helm.values"),
        ([release("argoproj.io", "Application", source={"path": "apps/consul", "helm": {}})], "consul/values.yaml"),
        ([release("argoproj.io", "Application", sources=[{"chart": "consul"}, {"path": "rules"}])], "spec.sources.1"),
    ],
)
def test_what_cannot_be_read_is_a_to_do(documents: list[Any], reason: str) -> None:
    assert reason in Converted(*documents).to_do


def test_the_namespace_of_a_release_is_named() -> None:
    assert "spec.targetNamespace" in Converted(flux(targetNamespace="discovery")).printed


def test_a_passed_file_clears_its_to_do_and_is_overridden() -> None:
    application = yaml.safe_dump(argo(values=TEXT, valueFiles=["$own/sites/prod.yaml"]))
    files = {"app.yaml": application.encode(), "git/sites/prod.yaml": b"server: {replicas: 3, storage: 2Gi}"}
    result = converted(files, "shop")
    assert not any(note.needs_action for note in result.notes)
    assert all(each in result.settings for each in ("serverReplicas: 5", "storageSize: 2Gi", "# Two may fail."))


def test_no_secret_of_a_release_is_printed() -> None:
    values = "gossipKey: hunter2\n# password: hunter2\nreplicaCount: 5\n"
    assert "hunter2" not in Converted(argo(values=values, parameters=[{"name": "token", "value": "hunter2"}])).printed


@pytest.mark.parametrize("seed", range(30))
def test_a_parameter_sets_the_place_that_it_names(seed: int) -> None:
    choices = random.Random(seed)  # noqa: S311 - no secret
    keys: list[Any] = ["ui", *choices.choices(["a", "b.c/d", "e[0]", "1", 0, 2], k=choices.randrange(6))]
    escapes = str.maketrans({".": r"\.", "[": r"\["})
    name = "".join(f"[{key}]" if isinstance(key, int) else f".{key.translate(escapes)}" for key in keys)[1:]
    assert parameter_keys(name) == keys
    tree = with_value({"kept": 1, "ui": choices.choice([None, "a", [1], {"a": 1}])}, keys, "new")
    assert (reduce(lambda value, key: value[key], keys, tree), tree["kept"]) == ("new", 1)
