"""Pinned image references."""

import pytest

from consul_cluster.basics.image_references import is_pinned, oldest_source, tag_version

DIGEST = f"sha256:{'0' * 64}"


@pytest.mark.parametrize(
    "image",
    [
        "hashicorp/consul:1.22.6",
        "registry:5000/web/consul:1",
        "MyRegistry.io/consul:1",
        "[::1]:5000/consul:1",
        f"consul@{DIGEST}",
        f"consul:latest@{DIGEST}",
        f"consul@sha512:{'0' * 128}",
        "ghcr.io/my-org/my__team/consul--x:1",
        "web:main-3fa2b1c",
        "web:main-deadbee",
        "web:release1.2",
        "debian:bookworm-slim",
    ],
)
def test_a_tag_or_a_digest_pins_an_image(image: str) -> None:
    assert is_pinned(image)


@pytest.mark.parametrize(
    "image",
    [
        "",
        "consul",
        "consul:latest",
        "registry:5000/web",
        "MyRegistry.io/consul",
        "Consul:1",
        "consul@sha256:abc",
        "a/Consul:1",
        "a:१",
        "nginx:stable",
        "nginx:stable-alpine3.17-slim",
        "node:lts-alpine",
        "redis:alpine",
        "web:main",
        "web:api-latest",
    ],
)
def test_other_references_are_not_pinned(image: str) -> None:
    assert not is_pinned(image)


@pytest.mark.parametrize(
    ("image", "version"),
    [
        ("hashicorp/consul:1.22.6", (1, 22, 6)),
        ("registry:5000/consul:v1.22", (1, 22)),
        (f"hashicorp/consul-enterprise:1.22.6-ent@{DIGEST}", (1, 22, 6)),
        ("consul:release-7", ()),
        ("consul:1.22.6.7", ()),
        ("consul:20261221", ()),
        (f"consul@{DIGEST}", ()),
        ("", ()),
    ],
)
def test_the_tag_tells_the_version(image: str, version: tuple[int, ...]) -> None:
    assert tag_version(image) == version


@pytest.mark.parametrize(
    ("version", "oldest"),
    [
        ((1, 22, 6), (1, 20)),
        ((2, 0, 1), (1, 21)),
        ((2, 1), (1, 22)),
        ((2, 2), (2, 0)),
        ((3, 0), ()),
        ((1, 1), ()),
        ((), ()),
    ],
)
def test_an_upgrade_skips_one_release_at_most(version: tuple[int, ...], oldest: tuple[int, ...]) -> None:
    assert oldest_source(version) == oldest
