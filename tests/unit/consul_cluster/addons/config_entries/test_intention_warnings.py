"""The preview's warnings about services in intentions that nothing knows, with a fake `kubectl`."""

import json
from pathlib import Path
from typing import Any

import pulumi
import pytest

from consul_cluster.addons.catalog.annotated_services import annotated_workloads
from consul_cluster.addons.catalog.registration_objects import MUTATING_POLICIES
from consul_cluster.addons.config_entries.intention_warnings import unknown_service_warnings
from consul_cluster.all_settings import Settings
from tests.support.graph import development, in_state
from tests.support.plans import healthy_state, observed_plan
from tests.support.scripts import write_program
from tests.support.settings import DEVELOPMENT, as_config

REGISTERING: dict[str, Any] = {"client_namespaces": ["shop", "blog"], "register_pods": True}


def pod(account: str, annotation: str = "consul-cluster/port") -> dict[str, Any]:
    return {"metadata": {"annotations": {annotation: ""}}, "spec": {"serviceAccountName": account}}


@pytest.fixture(autouse=True)
def calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the log of a `kubectl` that finds the services web and orders, in a preview."""
    items = json.dumps({"items": [pod("web"), pod("orders")]})
    nodes = """[ "$2" = shop ] || [ "$2" = blog ] || { echo '{"items": []}'; exit; }"""
    write_program(tmp_path, "kubectl", f"{nodes}; [ $1 = config ] || echo \"$*\" >>{tmp_path}/calls; echo '{items}'")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("PULUMI_OPTION_REFRESH", raising=False)
    monkeypatch.setattr(pulumi.runtime, "is_dry_run", lambda: True)
    return tmp_path / "calls"


def warnings(**changes: Any) -> list[str]:
    settings = development(**changes)

    policy = in_state(MUTATING_POLICIES.resource_type, "consul", {})
    plan = observed_plan(settings, healthy_state(settings, **policy))
    return [each for each in plan.warnings if "intentions" in each]


def test_pods_and_the_templates_of_workloads_count() -> None:
    objects = [
        pod("alone"),
        {"spec": {"template": pod("deployed", "consul-cluster/mesh")}},
        {"spec": {"jobTemplate": {"spec": {"template": pod("nightly")}}}},
        pod("other", "example.com/port"),
        {"metadata": pod("misplaced")["metadata"], "spec": {"template": {"spec": pod("misplaced")["spec"]}}},
    ]
    assert {each.service for each in annotated_workloads("shop", objects)} == {"alone", "deployed", "nightly"}


def test_kubernetes_is_not_asked_for_what_the_settings_know(calls: Path) -> None:
    known: dict[str, Any] = {
        "service_tokens": ["db/2"],
        "service_logins": ["shop/web"],
        "access_tokens": {"vault": {"services": {"vault": "write"}}},
        "config_entries": [{"Kind": "service-resolver", "Name": "virtual"}],
    }
    assert warnings(intentions={"db": ["web", "*", "vault-2", "virtual"]}, **known, **REGISTERING) == []
    assert not calls.exists()


def test_without_register_pods_only_the_settings_count(calls: Path) -> None:
    everything = {"all": {"services": "write"}}
    assert warnings(intentions={"web": ["wbe"]}, service_tokens=["web"], access_tokens=everything) == [
        "consul-cluster:intentions.web[0]: no setting knows the service wbe. Did you mean web? Otherwise, add it to "
        "serviceLogins or serviceTokens"
    ]
    assert not calls.exists()


def test_annotations_know_services_and_near_matches() -> None:
    (warning,) = warnings(intentions={"order": ["web"], "web": ["order"]}, **REGISTERING)
    assert "no annotated pod in clientNamespaces knows the service order. Did you mean orders?" in warning


def test_a_namespace_that_does_not_answer_matters_only_if_a_service_is_missing(calls: Path) -> None:
    program = calls.with_name("kubectl")
    program.write_text(program.read_text().replace("\n", '\n[ "$2" != shop ] || exit 1\n', 1))
    assert warnings(intentions={"orders": ["web"]}, **REGISTERING) == []
    assert "were not checked" in warnings(intentions={"db": ["web"]}, **REGISTERING)[0]


def test_without_a_cluster_there_is_one_warning(calls: Path) -> None:
    write_program(calls.parent, "kubectl", "echo no context >&2; exit 1")
    (warning,) = warnings(intentions={"db": ["wbe"]}, service_tokens=["web"], **REGISTERING)
    assert "db, wbe (did you mean web?). The annotations of pods were not checked" in warning
    assert warning.endswith("kubectl failed: no context")


def test_make_preview_calls_no_cluster(calls: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PULUMI_OPTION_REFRESH", "false")
    assert "this preview has no cluster" in warnings(intentions={"db": ["web"]}, **REGISTERING)[0]
    assert not calls.exists()


def test_many_services_do_not_hide_the_preview() -> None:
    *_, last = found = warnings(intentions={"*": [f"web-{number}" for number in range(50)]})
    assert (len(found), last) == (11, "consul-cluster: 40 more services in intentions are unknown")


@pytest.mark.parametrize("key", ["intentions", "serviceTokens"])
def test_no_warning_shows_a_secret(key: str) -> None:
    values = {"intentions": {"*": ["hidden-a"]}, "serviceTokens": ["hidden-b"]}
    said = str(unknown_service_warnings(Settings.parse(as_config(DEVELOPMENT | values), {key}), ()))
    assert ("hidden-a" if key == "intentions" else "hidden-b") not in said
