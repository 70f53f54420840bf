"""The settings have each part that the preview accepts, after little validation."""

import json
from typing import Any

import pytest
import yaml

from consul_cluster.cli.convert import stack_config as module
from consul_cluster.cli.convert.outcomes import Carried
from consul_cluster.cli.convert.stack_config import problems_with, stack_config

MESH = Carried("pod", "", {"clientNamespaces": ["shop"], "meshNamespaces": ["shop"], "registerPods": True})
LISTENER = {"port": 80, "routes": [{"path": "/", "service": "web"}]}
GATEWAY = Carried("gateway", "", {"apiGateways": {"edge": {"listeners": [LISTENER]}}})
HTTP = Carried("defaults", "", {"configEntries": [{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}]})


def intention(name: str, caller: str = "web") -> Carried:
    entry = {"Kind": "service-intentions", "Name": name, "Sources": [{"Name": caller, "Action": "allow"}]}
    return Carried(name, "", {"configEntries": [entry]})


def result(*parts: Carried) -> tuple[dict[str, Any], dict[str, str]]:
    text, notes = stack_config([Carried("", "", {"environment": "development"}), *parts])
    config = {key.partition(":")[2]: each for key, each in yaml.safe_load(text)["config"].items()}
    assert problems_with(config) == []
    return config, {note.source: note.text for note in notes if note.needs_action}


def test_parts_may_come_ahead_of_what_they_need() -> None:
    config, refused = result(intention("web", "edge_gateway"), GATEWAY, HTTP, MESH)
    assert (len(config["configEntries"]), refused) == (2, {})


def test_a_refusal_names_what_is_left_out() -> None:
    config, refused = result(Carried("values", "", {"image": "hashicorp/consul:1.18.0"}), MESH, HTTP, GATEWAY)
    assert ("apiGateways" in config, "image" in config) == (True, False)
    assert refused["values"] == "image is left out, because API gateways need Consul 1.19 or later"


def test_an_old_image_gets_only_the_version_as_its_reason() -> None:
    _, refused = result(Carried("values", "", {"image": "hashicorp/consul:1.14.0"}))
    assert refused["values"] == "image is left out, because the stack needs Consul 1.16 or later"


def test_a_full_list_keeps_what_fits() -> None:
    logins = (Carried(str(index), "", {"serviceLogins": [f"shop/web{index % 1010}"]}) for index in range(1020))
    config, refused = result(MESH, *logins, HTTP)
    assert (len(config["serviceLogins"]), len(config["configEntries"])) == (1000, 1)
    assert [*refused] == [str(index) for index in range(1000, 1010)]


@pytest.mark.parametrize("every", [2, 1000])
def test_validation_grows_about_in_proportion(every: int, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes: list[int] = []

    def measured(config: dict[str, Any]) -> Any:
        sizes.append(len(json.dumps(config)))
        return problems_with(config)

    def work(count: int) -> int:
        sizes.clear()
        names = [f"app{'-' if index % every else '_'}{index}" for index in range(count)]
        assert [*result(MESH, HTTP, GATEWAY, *map(intention, names))[1]] == names[::every]
        return sum(sizes)

    monkeypatch.setattr(module, "problems_with", measured)
    assert work(160) < 7 * work(40)
