"""The inputs of the resources that the component declares."""

import json
from typing import Any

import pulumi
import pytest
from pulumi.runtime.rpc import is_rpc_secret, unwrap_rpc_secret

from consul_cluster.resources.kubernetes.platform import GKE_HEALTH_CHECKS, Platform
from consul_cluster.resources.trust.keys import gossip_key
from consul_cluster.settings import SettingsError
from consul_cluster.state.record import recorded_settings
from consul_cluster.update.decide import decide
from tests.support.add_ons import tokens_of
from tests.support.graph import PASSWORD, Inputs, Recorder, declare, development, in_state, production, stash
from tests.support.plans import facts_of

# Tests that read different fields share this declaration.
PLATFORM = production(
    priority_class="high",
    node_selector={"pool": "consul"},
    tolerations=({"key": "dedicated", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5},),
    zone_spread="required",
    openshift=True,
    create_namespace=False,
    service_tokens=("web/2", "web", "api"),
)


def pod(recorder: Recorder, stateful_set: str) -> Inputs:
    return recorder.of_kind("StatefulSet")[stateful_set]["spec"]["template"]["spec"]


def test_production_has_no_ingress() -> None:
    assert not declare(production()).of_kind("Ingress")
    with pytest.raises(SettingsError, match="ingress_enabled"):
        production(ingress_enabled=True, ingress_host="a.example")


def test_a_gateway_gets_a_route_instead_of_the_ingress() -> None:
    declared = declare(development(ingress_enabled=True, ingress_host="a.example", ui_gateway="edge/public"))
    assert not declared.of_kind("Ingress")
    assert declared.of_kind("HTTPRoute")["consul-ui"]["spec"]["parentRefs"] == [{"namespace": "edge", "name": "public"}]
    assert not declared.of_kind("HealthCheckPolicy")


def test_gke_gets_a_health_check_of_a_path_that_needs_no_token():
    settings = development(ingress_enabled=True, ingress_host="a.example", ui_gateway="edge/public")
    assert decide(settings, facts_of(settings, platform=Platform(has_gke_health_checks=True))).on_gke
    # A preview without a cluster keeps the policy.
    record = stash("consul", declare(settings).inputs["Stash consul"]["input"])
    declared = declare(settings, record | in_state(GKE_HEALTH_CHECKS.resource_type, "consul-ui", {}))
    spec = declared.of_kind("HealthCheckPolicy")["consul-ui"]["spec"]
    assert spec["targetRef"]["name"] in declared.of_kind("Service")
    assert spec["default"]["config"]["httpsHealthCheck"] == {"port": 8501, "requestPath": "/v1/status/leader"}


def test_the_ingress_uses_a_given_certificate_or_the_clusters_own() -> None:
    shown = {"ingress_enabled": True, "ingress_host": "a.example"}
    own, given = declare(development(**shown)), declare(development(**shown, ingress_tls_secret="mine"))  # noqa: S106
    (tls,) = own.of_kind("Ingress")["consul-ui"]["spec"]["tls"]
    assert tls["hosts"] == ["a.example"]
    assert tls["secretName"].startswith("consul-ui")
    assert own.of_kind("CertRequest")["consul-ui"]["dnsNames"] == ["a.example"]
    (tls,) = given.of_kind("Ingress")["consul-ui"]["spec"]["tls"]
    assert tls["secretName"] == "mine"
    assert "consul-ui" not in given.of_kind("CertRequest")


def test_only_a_running_cluster_keeps_a_value_that_a_new_one_cannot_have() -> None:
    settings = development(domain="example.com", storage_path="/var/lib/kubelet")
    state = stash("consul", declare(development()).inputs["Stash consul"]["input"] | recorded_settings(settings))
    for before in ({}, state):
        with pytest.raises(pulumi.RunError, match=r'(?s)(?=.*"example.com" cannot)(?=.*"/var/lib/kubelet" cannot)'):
            declare(settings, before)
    assert declare(settings, state | stash("consul-healthy", {})).of_kind("StatefulSet")


def test_only_servers_get_the_servers_key() -> None:
    recorder = declare(development())

    def tls_files(stateful_set: str) -> list[str]:
        (volume,) = [volume for volume in pod(recorder, stateful_set)["volumes"] if volume["name"] == "tls"]
        return [item["key"] for item in volume["secret"]["items"]]

    assert tls_files("consul") == ["ca.pem", "consul.pem", "consul-key.pem"]
    assert tls_files("consul-client") == ["ca.pem", "client.pem", "client-key.pem"]


def test_the_secret_has_the_walkthroughs_four_keys() -> None:
    recorder = declare(development())
    data = recorder.of_kind("SecretPatch")["consul"]["data"]
    assert is_rpc_secret(data)
    assert set(unwrap_rpc_secret(data)) == {
        "gossip-encryption-key",
        "ca.pem",
        "consul.pem",
        "consul-key.pem",
    }
    assert set(recorder.of_kind("ConfigMap")["consul"]["data"]) == {"server.json", "client.json"}


@pytest.mark.parametrize("stateful_set", ["consul", "consul-client"])
def test_no_secret_is_in_a_pod_spec(stateful_set: str) -> None:
    text = json.dumps(declare(production()).of_kind("StatefulSet")[stateful_set])
    tokens = [token.secret_id(PASSWORD) for token in tokens_of(production()).values()]
    for secret in (PASSWORD, gossip_key(PASSWORD), "PRIVATE KEY", *tokens):
        assert secret not in text


def test_most_of_what_pods_mount_is_immutable_and_named_by_pulumi() -> None:
    recorder = declare(development())
    mounted = recorder.of_kind("Secret")
    for changed_in_place in ("consul", "consul-client", "consul-gossip", "consul-agent-acl"):
        assert mounted.pop(changed_in_place)["metadata"]["name"] == changed_in_place
    mounted |= recorder.of_kind("ConfigMap")
    for read_at_start in ("consul-bootstrap", "consul-addresses", "consul-client-addresses", "consul-formed"):
        assert mounted.pop(read_at_start)["metadata"]["name"] == read_at_start
    assert "data" not in mounted.pop("consul-lock")
    assert len(mounted) == 5
    for inputs in mounted.values():
        assert inputs["immutable"] is True
        assert "name" not in inputs["metadata"]


def test_clients_restart_in_the_update_after_one_that_removed_a_ca() -> None:
    state = stash("consul", declare(production()).inputs["Stash consul"]["input"]) | stash("consul-healthy", True)
    restarts: list[str | None] = []
    steps = [(1, 2), (2, 1), (2,), (2,), (2, 3), (2,), (2,)]
    for ca_keys in steps:
        recorder = declare(production(ca_keys=ca_keys), state)
        environment = {
            item["name"]: item.get("value") for item in pod(recorder, "consul-client")["containers"][0]["env"]
        }
        restarts.append(environment.get("REMOVED_CAS"))
        names = {"consul-ca" if number == 1 else f"consul-ca-{number}" for number in ca_keys}
        assert set(recorder.of_kind("SelfSignedCert")) == names
        assert {name for name in recorder.of_kind("PrivateKey") if "ca" in name} == names
        assert recorder.outputs["caCertificate"] == "CA CERTIFICATE" * len(ca_keys)
        for name in ("consul", "consul-healthy"):
            state |= stash(name, recorder.inputs[f"Stash {name}"]["input"])
    assert restarts == [None, None, None, "1", "1", "1", "2"]


def changed(before: Recorder, after: Recorder) -> set[str]:
    return {name for name in before.inputs | after.inputs if before.inputs.get(name) != after.inputs.get(name)}


def test_adding_servers_restarts_none() -> None:
    before = declare(development())
    after = declare(development(server_replicas=5, storage_nodes=("node-1", "node-2", "node-3", "node-1", "node-2")))
    assert changed(before, after) == {
        "ConfigMap consul-addresses",
        "ConfigMap consul-bootstrap",
        "ConfigMap consul-health",
        "ConsulCluster consul",
        "Job consul-health",
        "Job consul-preflight",
        "PersistentVolume data-consul-3",
        "PersistentVolume data-consul-4",
        "PersistentVolumeClaim data-consul-3",
        "PersistentVolumeClaim data-consul-4",
        "Service consul-3",
        "Service consul-4",
        "Stash consul",
        "StatefulSet consul",
    }
    assert pod(before, "consul") == pod(after, "consul")


def test_a_new_service_token_restarts_no_agent() -> None:
    before, after = declare(production()), declare(production(service_tokens=("web",)))
    # The Secret's new name would also change the Job, but these mocks do not generate new names.
    assert changed(before, after) == {
        "ConsulCluster consul",
        "ConfigMap consul-acl",
        "Secret consul-acl",
        "Stash consul",
    }


def test_keys_are_protected_while_they_are_in_use_before_and_after_an_update() -> None:
    def protected(confirmed: dict[str, list[int]], **keys: tuple[int, ...]) -> set[str]:
        state = stash("consul", declare(production()).of_kind("Stash")["consul"]["input"] | confirmed)
        state |= stash("consul-healthy", {"caKeys": [1], "gossipKeys": [1], **confirmed})
        kinds = ("PrivateKey ", "RandomPassword ")
        return {name.split()[1] for name in declare(production(**keys), state).protected if name.startswith(kinds)}

    # The snapshots may have a password of any generation, so all are always protected.
    first = {"consul-ca", "consul-gossip", "consul-acl", "consul-snapshot"}
    assert protected({}) == first
    assert protected({}, ca_keys=(1, 2), gossip_keys=(1, 2), metrics_keys=(2, 1)) == first
    # The other tokens still use the first seed.
    second = protected({"gossipKeys": [2, 1], "metricsKeys": [2, 1]}, gossip_keys=(2,), metrics_keys=(2,))
    assert second == {"consul-ca", "consul-gossip-2", "consul-acl", "consul-acl-2", "consul-snapshot"}
    keys = dict.fromkeys(("management_keys", "agent_keys", "metrics_keys", "service_keys"), (2, 1))
    assert protected({}, **keys) == {"consul-ca", "consul-gossip", "consul-snapshot"}


def test_the_first_of_several_tokens_of_a_service_is_the_output() -> None:
    tokens = tokens_of(PLATFORM)
    outputs = declare(PLATFORM).outputs["serviceTokens"]
    assert outputs == {
        "web": tokens["service-web/2"].secret_id(PASSWORD),
        "api": tokens["service-api"].secret_id(PASSWORD),
    }


def test_removed_servers_keep_their_volumes() -> None:
    nodes = {"storage_class": "", "storage_nodes": ("a", "b", "c", "d", "e")}
    five, three = declare(production(server_replicas=5, **nodes)), declare(production(server_replicas=3, **nodes))
    assert five.of_kind("PersistentVolume") == three.of_kind("PersistentVolume")
    retention = three.of_kind("StatefulSet")["consul"]["spec"]["persistentVolumeClaimRetentionPolicy"]
    assert retention == {"whenDeleted": "Retain", "whenScaled": "Retain"}


def test_a_cluster_that_was_never_healthy_starts_over_with_new_volumes() -> None:
    def servers_of(cluster: Recorder) -> Inputs:
        return cluster.of_kind("StatefulSet")["consul"]["spec"]

    first = declare(production(storage_class="fasst"))
    over = declare(production(), stash("consul", first.of_kind("Stash")["consul"]["input"]))
    assert [claim["metadata"]["name"] for claim in servers_of(first)["volumeClaimTemplates"]] == ["data"]
    assert [claim["metadata"]["name"] for claim in servers_of(over)["volumeClaimTemplates"]] == ["data-2"]
    # The Jobs run again, and the clients get certificates of the new servers.
    jobs = [first.of_kind("Job")[job] != over.of_kind("Job")[job] for job in ("consul-acl", "consul-health")]
    clients = [cluster.of_kind("StatefulSet")["consul-client"] for cluster in (first, over)]
    assert all(jobs)
    assert clients[0] != clients[1]
    # From the first healthy cluster on, its volumes keep their names.
    record = over.of_kind("Stash")["consul"]["input"]
    healthy = declare(production(), stash("consul", record) | stash("consul-healthy", True))
    assert servers_of(healthy) == servers_of(over)


def test_every_change_of_the_agents_runs_the_health_check_again() -> None:
    def revision(**settings: Any) -> str:
        job = declare(development(**settings)).of_kind("Job")["consul-health"]
        (container,) = job["spec"]["template"]["spec"]["containers"]
        return next(variable["value"] for variable in container["env"] if variable["name"] == "REVISION")

    changes: list[dict[str, Any]] = [
        {},
        {"image": "hashicorp/consul:1.22.5"},
        {"client_replicas": 4},
        {"server_resources": {"requests": {"cpu": "1"}}},
    ]
    assert len({revision(**change) for change in changes}) == len(changes)


def test_only_changes_of_the_servers_run_the_preflight_check_again() -> None:
    before = declare(development()).of_kind("Job")["consul-preflight"]
    assert declare(development(client_replicas=4)).of_kind("Job")["consul-preflight"] == before
    for change in (
        {"server_replicas": 1},
        {"image": "hashicorp/consul:1.22.5"},
        {"allow_degraded": True},
        {"gossip_keys": (1, 2)},
    ):
        assert declare(development(**change)).of_kind("Job")["consul-preflight"] != before


def test_a_server_advertises_the_address_of_its_service() -> None:
    recorder = declare(development())
    for server in ("consul-0", "consul-1", "consul-2"):
        spec = recorder.of_kind("Service")[server]["spec"]
        assert spec["selector"]["statefulset.kubernetes.io/pod-name"] == server
        assert spec["publishNotReadyAddresses"] is True
        file = recorder.of_kind("ConfigMap")["consul-addresses"]["data"][f"{server}.json"]
        assert json.loads(file) == {"advertise_addr": "10.0.0.10"}


def test_outputs_are_the_documented_ones() -> None:
    outputs = declare(development()).outputs
    assert outputs["gossipKey"] == gossip_key(PASSWORD)
    assert outputs["uiUrl"] is None
    assert outputs["dnsAddress"] == "10.0.0.10:53"
    assert outputs["serverHosts"] == [f"consul-{ordinal}.consul.consul.svc" for ordinal in range(3)]
    assert outputs["clientHosts"] == [f"consul-client-{ordinal}.consul-client.consul.svc" for ordinal in range(3)]
    tokens = tokens_of(development())
    assert outputs["managementToken"] == tokens["management"].secret_id(PASSWORD)


def test_without_acls_there_is_no_token() -> None:
    recorder = declare(development(acl_enabled=False))
    assert recorder.outputs["managementToken"] is None
    assert recorder.outputs["serviceTokens"] == {}
    spec = pod(recorder, "consul")
    # The scripts handle both cases.
    del spec["containers"][0]["lifecycle"], spec["containers"][0]["startupProbe"], spec["containers"][0]["command"]
    assert "token" not in json.dumps(spec).lower().replace("automountserviceaccounttoken", "")
    assert set(recorder.of_kind("Job")) == {"consul-health", "consul-preflight"}


def test_pods_are_scheduled_as_the_settings_say() -> None:
    for stateful_set in ("consul", "consul-client"):
        spec = pod(declare(PLATFORM), stateful_set)
        assert spec["priorityClassName"] == "high"
        assert spec["nodeSelector"] == {"pool": "consul"}
        (toleration,) = spec["tolerations"]
        assert toleration == {
            "key": "dedicated",
            "operator": "Exists",
            "effect": "NoExecute",
            "tolerationSeconds": 5,
        }


@pytest.mark.parametrize("required", [False, True])
def test_agents_are_spread_over_zones(required: bool) -> None:
    spec = pod(declare(PLATFORM if required else production()), "consul")
    by_key = {constraint["topologyKey"]: constraint for constraint in spec["topologySpreadConstraints"]}
    assert by_key["kubernetes.io/hostname"]["minDomains"] == 3
    assert ("topology.kubernetes.io/zone" in by_key) is required
    if required:
        assert by_key["topology.kubernetes.io/zone"]["whenUnsatisfiable"] == "DoNotSchedule"
        assert "minDomains" not in by_key["topology.kubernetes.io/zone"]


def test_no_spread_over_zones_keeps_a_server_from_its_storage_node() -> None:
    recorder = declare(production(zone_spread="required", storage_class="", storage_nodes=("a", "b", "c")))
    for name, keys in (("consul", 1), ("consul-client", 2)):
        assert len(pod(recorder, name)["topologySpreadConstraints"]) == keys


def test_openshift_chooses_the_user_of_the_pods() -> None:
    for openshift in (False, True):
        security = pod(declare(PLATFORM if openshift else production()), "consul")["securityContext"]
        assert security["runAsNonRoot"] is True
        assert ({"runAsUser", "runAsGroup", "fsGroup"} <= security.keys()) is not openshift


def test_in_an_existing_namespace_other_pods_keep_their_connections() -> None:
    for created in (True, False):
        recorder = declare(production() if created else PLATFORM)
        assert bool(recorder.of_kind("Namespace")) is created
        everything = [
            name for name, item in recorder.of_kind("NetworkPolicy").items() if not item["spec"]["podSelector"]
        ]
        assert everything == (["consul-deny"] if created else [])
        assert {item["metadata"]["namespace"] for item in recorder.of_kind("Service").values()} == {"consul"}
