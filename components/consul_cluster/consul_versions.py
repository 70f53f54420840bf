"""What depends on the version of Consul: its security fixes, and the Envoys that it accepts. Pure.

A version is what `tag_version` returns; it is empty if it is not known. The sources are in docs/reference/versions.md.
"""

import re

from consul_cluster.image_references import tag_version

CERTIFICATE_FILES = (1, 19)
"""The first version of Consul whose API gateways read certificates from files."""

MAINTAINED = (2, 1)
"""The oldest minor version that gets security fixes. It also requires a token for the mesh's private keys."""

PATCHED = (2, 1, 1)
"""The oldest version that has the fixes of all advisories in docs/explanation/security.md."""

# The oldest Envoy that a version of Consul lists, the newest Consul first.
_OLDEST_ENVOYS = {(2, 1): (1, 37), (2, 0): (1, 35)}

# Envoy's bootstrap takes the token from the upstream host's metadata: https://github.com/envoyproxy/envoy/pull/38126
_OLDEST_ENVOY = (1, 34)

# The beginning of a tag such as distroless-v1.39.3.
_ENVOY_VARIANT = re.compile(r":([a-z]+-)+(?=v[0-9])")


def dotted(version: tuple[int, ...]) -> str:
    """Return a version as text, such as 1.22.7."""
    return ".".join(map(str, version))


def unmaintained_warning(image: str) -> str | None:
    """Return one line if the image has a community edition of Consul that lacks security fixes."""
    version = tag_version(image)
    # A tag such as 2.1 follows the newest patch release, so only its two numbers are compared.
    if not () < version < PATCHED[: len(version)] or "-ent" in image.rpartition("/")[2]:
        return None
    unmaintained = "gets no more security fixes, and " if version < MAINTAINED else ""
    return (
        f"Consul {dotted(version)} {unmaintained}has vulnerabilities that {dotted(PATCHED)} fixes: "
        "docs/explanation/security.md, Advisories"
    )


def oldest_envoy(image: str) -> tuple[int, ...]:
    """Return the oldest version of Envoy that works in the mesh with an image of Consul."""
    version = tag_version(image)
    return next((envoy for consul, envoy in _OLDEST_ENVOYS.items() if version >= consul), _OLDEST_ENVOY)


def is_too_old(envoy_image: str, image: str) -> bool:
    """Return whether an image of Envoy is known not to work with an image of Consul."""
    return () < tag_version(_ENVOY_VARIANT.sub(":", envoy_image)) < oldest_envoy(image)
