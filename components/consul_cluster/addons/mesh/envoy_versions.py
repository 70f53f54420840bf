"""The versions of Envoy that a version of Consul accepts: docs/reference/versions.md, Envoy. Pure."""

import re

from consul_cluster.basics.image_references import tag_version

# The oldest Envoy that a version of Consul lists, the newest Consul first.
_OLDEST_ENVOYS = {(2, 1): (1, 37), (2, 0): (1, 35)}

# Envoy's bootstrap takes the token from the upstream host's metadata: https://github.com/envoyproxy/envoy/pull/38126
_OLDEST_ENVOY = (1, 34)

# The beginning of a tag such as distroless-v1.39.3.
_ENVOY_VARIANT = re.compile(r":([a-z]+-)+(?=v[0-9])")


def oldest_envoy(image: str) -> tuple[int, ...]:
    """Return the oldest version of Envoy that works in the mesh with an image of Consul."""
    version = tag_version(image)
    return next((envoy for consul, envoy in _OLDEST_ENVOYS.items() if version >= consul), _OLDEST_ENVOY)


def is_too_old(envoy_image: str, image: str) -> bool:
    """Return whether an image of Envoy is known not to work with an image of Consul."""
    return () < tag_version(_ENVOY_VARIANT.sub(":", envoy_image)) < oldest_envoy(image)
