"""Which versions of Consul have its security fixes. Pure.

A version is what `tag_version` returns; it is empty if it is not known. The sources are in docs/reference/versions.md.
"""

from consul_cluster.basics.image_references import tag_version

MAINTAINED = (2, 1)
"""The oldest minor version that gets security fixes."""

PATCHED = (2, 1, 1)
"""The oldest version without a known vulnerability: docs/explanation/security.md, Advisories."""

LAST_1_22 = "hashicorp/consul:1.22.7"
"""The image for those who stay on Consul 1.22."""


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
