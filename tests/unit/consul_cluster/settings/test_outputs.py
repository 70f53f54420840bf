"""Settings with outputs, and with values from the configuration and from the program."""

import pulumi
import pytest

from consul_cluster import Settings, SettingsError
from consul_cluster.engine.unknown_values import masked
from consul_cluster.state.record import Record, recorded_settings
from consul_cluster.update.finding import Finding
from consul_cluster.update.unknown_settings import about_known, described_unknown, needed_values, with_last_values
from tests.support.graph import development, production, record_of

pytestmark = pytest.mark.usefixtures("event_loop")

UNKNOWN = pulumi.runtime.rpc.UNKNOWN


@pytest.fixture
def unknown(monkeypatch):
    monkeypatch.setattr(pulumi.runtime, "is_dry_run", lambda: True)
    return pulumi.Output.from_input(pulumi.UNKNOWN)


def test_an_output_may_be_any_part_of_a_value():
    output = pulumi.Output.from_input
    settings = development(namespace=output("a"), client_replicas=output(2.0), tolerations=[{"key": output("b")}])
    assert settings == development(namespace="a", client_replicas=2, tolerations=[{"key": "b"}])
    assert development(image=None, log_level=output(None)) == development()


def test_a_secret_stays_secret():
    secret = pulumi.Output.secret("hunter2 !")
    assert development(extra_environment={"KEY": secret}).secrets == {"extraEnvironment": {"KEY": "hunter2 !"}}
    for name, said in (("priority_class", r'= "\[secret\]" cannot be used'), ("namespace", "unsecret")):
        with pytest.raises(SettingsError, match=f"^{name} .*{said}") as raised:
            development(**{name: secret})
        assert "hunter2" not in str(raised.value)


def test_an_update_needs_every_value():
    with pytest.raises(pulumi.RunError, match="namespace has no value"):
        development(namespace=pulumi.Output.from_input(pulumi.UNKNOWN))


def test_a_preview_has_placeholders_of_each_form(unknown):
    settings = development(
        namespace=unknown,
        image=unknown,
        server_addresses=[unknown] * 3,
        node_addresses=["10.0.0.0/8", unknown],
        ui_metrics_url=unknown,
        sidecars=[{"name": "a", "image": unknown, "environment": {"ROLE": unknown}}],
        client_replicas=unknown,
    )
    assert [key for key, stands in settings.origin.unknown.items() if not stands] == ["clientReplicas"]
    shown = masked(settings.model_dump(mode="json"))
    assert (shown["image"], shown["node_addresses"]) == (UNKNOWN, ["10.0.0.0/8", UNKNOWN])
    assert about_known(settings, map(Finding, [f"{settings.namespace} is missing", "another"])) == [Finding("another")]


def test_a_preview_still_checks_the_known_settings(unknown):
    with pytest.raises(SettingsError, match=r"^server_replicas = 4 cannot be used"):
        development(namespace=unknown, server_replicas=4)
    with pytest.raises(SettingsError, match=r"^extra_metadata.serviceAcounts cannot be used: there is no such key"):
        development(extra_metadata={"serviceAcounts": {"annotations": {"a": unknown}}})
    with pytest.raises(SettingsError, match=r"^environment .* does not know its value[^\n]*$"):
        development(environment=unknown)


def test_a_running_cluster_keeps_its_values_and_needs_those_that_decide_its_resources(unknown):
    last = record_of(recorded_settings(production(storage_class=pulumi.Output.secret("fast"))))
    settings = production(storage_class=unknown, client_replicas=unknown, priority_class=unknown)
    assert with_last_values(settings, last).secrets == {"storageClass": "fast"}
    assert [problem.key for problem in needed_values(settings, last)] == ["clientReplicas"]
    assert needed_values(settings, Record()) == []
    assert [*described_unknown(settings, Record())] == [
        "Not checked: storageClass, clientReplicas, priorityClass. This preview does not know their values; the update "
        "checks them. For clientReplicas, it shows their defaults."
    ]


@pytest.fixture
def config(monkeypatch):
    """Return the configuration of the project `platform`."""
    values = {"consul-cluster:environment": "development", "platform:image": "web", "platform:colour": "red"}
    monkeypatch.setattr("consul_cluster.all_settings.stack_config", lambda: (values, []))
    monkeypatch.setattr(pulumi, "get_project", lambda: "platform")
    return values


def test_values_in_code_are_on_top_of_the_configuration(config):
    config |= {
        "consul-cluster:logLevel": "warn",
        "consul-cluster:clientReplicas": "no",
        "west:environment": "development",
    }
    settings = Settings.from_config(client_replicas=1, log_level=None)
    assert (settings.log_level, settings.client_replicas) == ("warn", 1)
    assert Settings.from_config("west").log_level == "info"
    config["consul_cluster:logJson"] = "true"
    with pytest.raises(SettingsError, match="Did you mean consul-cluster:logJson"):
        Settings.from_config(client_replicas=1)


def test_messages_have_the_spelling_that_the_user_wrote(config):
    config["west:environment"], config["west:clientReplicas"] = "development", "-1"
    with pytest.raises(SettingsError, match=r"^server_replicas = 4 .*\nwest:clientReplicas = -1 "):
        Settings.from_config("west", server_replicas=4)
    message = "consul-cluster:storageClass cannot change. Set allowDegraded, or consul-cluster:logLevel"
    settings = Settings.from_config("west", client_replicas=1, storage_class="a")
    assert settings.origin.spelled(message) == "storage_class cannot change. Set allowDegraded, or west:logLevel"
    assert development().origin.spelled(message) == "storage_class cannot change. Set allow_degraded, or log_level"


def test_keys_without_an_effect_are_found(config):
    config |= {"consul-cluster:allowDegraded": "true", "platform:gossipKeys": "[1,2]", "platform:caKeys": "[1]"}
    assert development().unread_keys(config, "platform") == ["consul-cluster:allowDegraded", "platform:gossipKeys"]
    assert Settings.from_config(allow_degraded=False, gossip_keys=[1, 2]).unread_keys(config, "platform") == [
        "consul-cluster:allowDegraded"
    ]
    assert Settings.from_config().unread_keys(config, "platform") == ["platform:gossipKeys"]


def test_production_has_its_own_sizes():
    assert (production().server_resources.limits.memory, production().client_resources.limits.memory) == (
        "2Gi",
        "512Mi",
    )
    assert production(server_resources={}).server_resources.limits.memory is None
