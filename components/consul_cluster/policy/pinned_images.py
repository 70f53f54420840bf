"""Policy pinned-images: every container image has a digest, or the tag of a version."""

from collections.abc import Iterator, Sequence

from consul_cluster.basics.image_references import is_pinned

from .pods import containers
from .resources import Resource, Violation
from .values import dig

# Istio replaces it when it creates the pod: https://istio.io/latest/docs/setup/additional-setup/gateway/
_FROM_ISTIO = "auto"


def unpinned_images(stack: Sequence[Resource]) -> Iterator[Violation]:
    """Yield containers whose image has no digest, and no tag or one that moves to new builds."""
    for resource in stack:
        for container in containers(resource):
            image = dig(container.properties, "image")
            if isinstance(image, str) and image != _FROM_ISTIO and not is_pinned(image):
                yield Violation(
                    resource,
                    f'image "{image}" of container {container.name}',
                    "the tag of a version (name:1.2.3), or a digest (name@sha256:…)",
                    "Name the version that was tested: tags such as latest, stable or main move to new images.",
                )
