"""Container images: which are pinned, and which version of Consul they have. Pure."""

import re

# https://pkg.go.dev/github.com/distribution/reference#pkg-overview
_PATH = r"[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*"
_HOST = "[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?"
_REFERENCE = re.compile(
    # Without a dot or a port, the first part is a folder of Docker Hub.
    rf"(?P<registry>(localhost|{_HOST}(\.{_HOST})+|({_HOST}(\.{_HOST})*|\[[0-9a-fA-F:]+\])(?=:))(:[0-9]+)?/)?"
    rf"(?P<name>{_PATH}(/{_PATH})*)"
    r"(:(?P<tag>\w[\w.-]{0,127}))?"
    r"(@(?P<digest>sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128}))?",
    re.ASCII,
)

# Tags that move to new builds: stable, web-latest, lts-alpine3.20; but not bookworm-slim or main-3fa2b1c. Seven letters
# from a to f may be a commit too.
_MOVING_TAG = re.compile(
    r"(?i)(?!.*[a-f]{7})(.+[_.-](latest|stable)|latest|stable|unstable|main|mainline|master|trunk|head|edge|nightly|daily"
    r"|canary|rolling|current|lts|release|snapshot|dev|devel|develop|development|testing|staging|production"
    r"|alpine[0-9.]*)([_.-](alpine[0-9.]*|[a-z]+))*"
)

_VERSION = re.compile(r"v?(?P<numbers>[0-9]+\.[0-9]+(\.[0-9]+)?)(?![0-9.])")

# How many minor versions one upgrade may advance; 2.0 follows 1.22. Consul calls them major versions:
# https://developer.hashicorp.com/consul/docs/upgrade/instructions
_MOST_MINOR_VERSIONS = 2
_LAST_MINOR_OF_1 = 22


def is_pinned(image: str) -> bool:
    """Return whether an image reference is valid, and has a digest or a tag that does not move with each new build."""
    match = _REFERENCE.fullmatch(image)
    return match is not None and bool(match["digest"] or (match["tag"] and not _MOVING_TAG.fullmatch(match["tag"])))


def tag_version(image: str) -> tuple[int, ...]:
    """Return the version at the beginning of an image's tag, such as (1, 22, 6) or (1, 22); empty if there is none."""
    match = _REFERENCE.fullmatch(image)
    version = _VERSION.match(match["tag"] or "") if match else None
    return tuple(map(int, version["numbers"].split("."))) if version else ()


def oldest_source(version: tuple[int, ...]) -> tuple[int, ...]:
    """Return the oldest minor version from which Consul can be upgraded in one step, such as (1, 20) for (1, 22, 6).

    Return an empty tuple if it is not known. `version` may be empty too.
    """
    if not version:
        return ()
    major, minor, *_ = version
    if minor >= _MOST_MINOR_VERSIONS:
        return major, minor - _MOST_MINOR_VERSIONS
    return (1, _LAST_MINOR_OF_1 + 1 + minor - _MOST_MINOR_VERSIONS) if major == 2 else ()
