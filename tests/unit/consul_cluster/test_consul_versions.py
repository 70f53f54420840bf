"""What depends on the version of Consul: warnings, closed routes, limits, and the Envoys that it accepts."""

import re
from typing import Any

import pulumi
import pytest

from consul_cluster.addons.mesh.running_envoys import pods_with_old_envoy
from consul_cluster.all_settings import Settings
from consul_cluster.basics.consul_versions import unmaintained_warning
from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.resources.consul.outside_agents import outside_config
from consul_cluster.resources.kubernetes.platform import Node, Platform
from consul_cluster.settings import SettingsError
from consul_cluster.state.update import Update
from consul_cluster.update.choices import local_images
from consul_cluster.update.decide import decide
from tests.support.add_ons import added, config_problems, configs_of
from tests.support.graph import development, record_of
from tests.support.plans import facts_of, healthy_state, observed_plan

NAMING = Naming("consul", "consul")
MESH: dict[str, Any] = {"client_namespaces": ("shop",), "mesh_namespaces": ("shop",), "register_pods": True}
OUTSIDE = {"server_addresses": ("10.0.8.1", "10.0.8.2", "10.0.8.3"), "outside_agents": {"vm": "10.0.9.5"}}
DIGEST = f"hashicorp/consul@sha256:{'0' * 64}"


def consul(tag: str) -> str:
    return f"hashicorp/consul:{tag}"


def envoy(tag: str) -> str:
    return f"envoyproxy/envoy:{tag}"


def of_both_roles(settings: Settings, stanza: str) -> Any:
    servers, clients = (config.get(stanza) for config in configs_of(settings).values())
    assert servers == clients
    return servers


@pytest.mark.parametrize(
    ("image", "warned"),
    [
        *((consul(tag), True) for tag in ("1.22.7", "1.22.7-ubi", "2.0.4", "2.0", "2.1.0", "2.1.0-ubi")),
        *((consul(tag), False) for tag in ("2.1.1", "2.1", "2.1-ubi", "2.2.0")),
        ("my-enterprise.example/consul:1.22.7", True),
        *((image, False) for image in (DIGEST, "hashicorp/consul-enterprise:1.21.19-ent")),
    ],
)
def test_only_a_version_without_fixes_gets_a_warning(image: str, warned: bool) -> None:
    assert bool(unmaintained_warning(image)) is warned


def test_an_outdated_patch_release_is_not_called_unmaintained() -> None:
    expected = "Consul 2.1.0 has vulnerabilities that 2.1.1 fixes: docs/explanation/security.md, Advisories"
    assert unmaintained_warning(consul("2.1.0")) == expected


@pytest.mark.parametrize(
    ("changes", "closed"),
    [
        ({}, False),
        (MESH, False),
        (OUTSIDE, True),
        (OUTSIDE | MESH | {"connect_native_api": "open"}, False),
        (OUTSIDE | {"connect_native_api": "closed"}, True),
        (MESH | {"image": DIGEST}, True),
        ({"image": consul("1.22.7")}, True),
        (MESH | {"image": consul("2.0.4")}, True),
        (MESH | {"image": consul("1.22.7"), "connect_native_api": "open"}, False),
        ({"image": consul("2.1.0"), "connect_native_api": "closed"}, True),
    ],
)
def test_all_agents_close_the_api_with_the_keys(changes: dict[str, Any], closed: bool) -> None:
    settings = development(**changes)
    expected = {"block_endpoints": ["/v1/agent/connect/"]} if closed else None
    assert of_both_roles(settings, "http_config") == expected
    if settings.outside_agents:
        config = outside_config(settings, "vm", "key", "token", added(settings).agent_config)
        assert config.get("http_config") == expected


@pytest.mark.parametrize(("tag", "grpc"), [("2.0.2", None), ("2.0.3", 200), ("2.1.1", 200)])
def test_a_version_gets_only_the_limits_that_it_knows(tag: str, grpc: int | None) -> None:
    limits = of_both_roles(development(image=consul(tag), max_value_size="1Mi"), "limits")
    assert limits.get("grpc_max_conns_per_client") == grpc
    assert "http_max_request_body_size" not in limits
    assert limits["rpc_handshake_timeout"] == "30s"


def test_the_owner_may_set_these_limits_and_other_keys_of_the_api() -> None:
    own = {"limits": {"rpc_handshake_timeout": "2m"}, "http_config": {"read_timeout": "20m"}}
    settings = development(**MESH, connect_native_api="closed", server_config=own, client_config=own)
    assert [*config_problems(settings)] == []
    assert of_both_roles(settings, "limits")["rpc_handshake_timeout"] == "2m"
    assert of_both_roles(settings, "http_config").keys() == {"read_timeout", "block_endpoints"}


@pytest.mark.parametrize(
    ("tag", "too_old", "oldest"),
    [("1.22.7", "v1.33.14", "1.34"), ("2.0.4", "v1.34.13", "1.35"), ("2.1.0", "v1.36.4", "1.37")],
)
def test_an_envoy_that_is_too_old_is_named(tag: str, too_old: str, oldest: str) -> None:
    development(**MESH, image=consul(tag), envoy_image=envoy(f"v{oldest}.0")).check_new_cluster()
    development(image=consul(tag), envoy_image=envoy(too_old)).check_new_cluster()
    with pytest.raises(SettingsError, match=f"envoyImage = .*{too_old}.* needs Envoy {oldest} or later"):
        development(**MESH, image=consul(tag), envoy_image=envoy(too_old)).check_new_cluster()


def pod(name: str, image: str, container: str = "consul-envoy", phase: str = "Running") -> dict[str, Any]:
    spec = {"initContainers": [{"name": container, "image": image}], "containers": []}
    return {"metadata": {"namespace": "shop", "name": name}, "spec": spec, "status": {"phase": phase}}


def test_only_envoys_of_the_mesh_that_may_still_run_count() -> None:
    pods = [
        pod("old", envoy("v1.35.9")),
        pod("distroless", envoy("distroless-v1.35.9")),
        pod("new", envoy("v1.37.0")),
        pod("ended", envoy("v1.35.9"), phase="Succeeded"),
        pod("own", envoy("v1.35.9"), container="edge"),
    ]
    assert [*pods_with_old_envoy(pods, consul("2.1.0"))] == ["shop/old", "shop/distroless"]


def test_an_upgrade_that_cannot_look_at_the_pods_warns_and_checks_the_setting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    settings = development(**MESH, image=consul("2.1.0"), envoy_image=envoy("v1.35.9"))

    def upgrade_from(tag: str, envoy_image: str = settings.envoy_image) -> list[str]:
        state = healthy_state(development(**MESH, image=consul(tag)))
        warnings = observed_plan(settings.model_copy(update={"envoy_image": envoy_image}), state).warnings
        return [each for each in warnings if "Cannot check" in each]

    assert upgrade_from("2.1.0") == []
    with pytest.raises(
        pulumi.RunError, match=r"needs Envoy 1\.37 or later, and an older one is in envoyImage\. Set image"
    ):
        upgrade_from("1.22.7")
    assert upgrade_from("1.22.7", envoy("v1.37.0")) == [
        "Cannot check that all pods in the mesh have Envoy 1.37 or later: kubectl is not on the PATH"
    ]


@pytest.mark.parametrize("image", [{}, {"image": consul("2.1")}, {"image": DIGEST}])
def test_only_an_older_consul_withdraws_the_instances_of_a_silent_peer(image):
    silence = {"peers": {"west": {"namespace": "west"}}, "peer_silence_seconds": 60}
    development(**silence, image=consul("1.22.7"))
    with pytest.raises(SettingsError, match=r"peer_silence_seconds = 60 cannot be used.*Remove peer_silence_seconds"):
        development(**silence, **image)


@pytest.mark.parametrize(
    ("running", "config", "stay"),
    [
        (consul("1.22.6"), {"image": ""}, [consul("1.22.6")]),
        ("", {}, [consul("1.22.7")]),
        (consul("1.22.7"), {"image": consul("2.1.1")}, []),
        (consul("2.1.1"), {}, []),
    ],
)
def test_an_upgrade_that_follows_the_default_says_how_to_stay(running, config, stay):
    settings = Settings.parse({"environment": "development", "storageNodes": '["a", "b", "c"]', **config})
    state = healthy_state(settings.model_copy(update={"image": running}))
    warnings = decide(settings, facts_of(settings, state)).warnings
    assert re.findall(r"To stay, set image to (\S+)", "\n".join(warnings)) == stay


LOCAL = Node("a", {"image.consul-cluster/consul": "1.22.7", "image.consul-cluster/envoy": "v1.39.3"})


@pytest.mark.parametrize(
    ("nodes", "given", "expected"),
    [
        ([LOCAL, LOCAL], {}, {"image": consul("1.22.7"), "envoy_image": envoy("v1.39.3")}),
        ([LOCAL], {"image": consul("2.1.1")}, {"envoy_image": envoy("v1.39.3")}),
        ([Node("a", {"image.consul-cluster/consul": "2.1.1"})], {}, {}),
        ([LOCAL, Node("b", {})], {}, {}),
        ([], {}, {}),
        (None, {}, {}),
    ],
)
def test_only_a_default_image_follows_the_local_kubernetes(nodes, given, expected):
    assert local_images(development(**given), Update(), Platform(nodes)) == expected


def test_a_preview_without_the_local_kubernetes_keeps_its_images():
    local, unread = {"image": consul("1.22.7")}, Platform(KubectlError("no context"))
    update = Update(record_of({"localImages": local}))
    assert local_images(development(), update, unread) == local
    assert local_images(development(image=consul("2.1.1")), update, unread) == {}
