"""Keys that are no settings, and the settings that were probably meant. Pure."""

import json
import re
from collections.abc import Collection, Iterator, Mapping
from difflib import get_close_matches
from itertools import islice
from typing import Any, cast

from consul_cluster.basics.identity import PROJECT
from consul_cluster.settings.problems import NOT_SHOWN, Problem

# The configuration of Pulumi and its providers, which has keys such as kubernetes:namespace and azure:environment.
_PROVIDERS = re.compile("pulumi|kubernetes|random|tls|vault|azure.*")

# Comparing more, and longer names, would take long.
_MOST_PATHS = 50
_MOST_LETTERS = 50


def belongs_to_project(key: str, own: str, settings: Collection[str]) -> bool:
    """Return whether a full key such as `consul-cluster:serverReplicas` is meant for this program, the project `own`.

    Another project's key is, if it has the name of one of the `settings`, or if the name of the project is nearly ours.
    """
    project, _, name = key.partition(":")
    if has_prefix(key, own) or has_prefix(key, PROJECT):
        return True
    return not _PROVIDERS.fullmatch(project) and _letters(name) in map(_letters, settings)


def has_prefix(key: str, prefix: str) -> bool:
    """Return whether a full key begins with a prefix, but for case and punctuation."""
    return _letters(key.partition(":")[0]) == _letters(prefix)


def unknown_key(key: str, value: str, settings: Collection[str]) -> Problem:
    """Return the problem with a key that is none of the `settings`. Its value may be a secret."""
    paths = value_paths(key, value)
    likely = _likely([key.rpartition(":")[2], *(path.partition(".")[2] for path in paths)], settings)
    reason = "there is no such setting; docs/reference/settings.md lists all"
    return Problem(key, NOT_SHOWN, "", f"{reason}. Did you mean {PROJECT}:{likely}?" if likely else reason)


def value_paths(key: str, value: str) -> list[str]:
    """Return the paths of the first values in a map, such as `server.replicas`, and then the key."""
    return [*islice(_paths(key, value), _MOST_PATHS), key]


def _likely(names: Collection[str], settings: Collection[str]) -> str | None:
    """Return the setting that one of the names is: but for case and punctuation, or else nearly."""
    by_letters = {_letters(setting): setting for setting in settings}
    for cutoff in (1, 0.6):
        for letters in map(_letters, names):
            for match in get_close_matches(letters[:_MOST_LETTERS], by_letters, n=1, cutoff=cutoff):
                return by_letters[match]
    return None


def _letters(name: str) -> str:
    """Return a name without what people often write in another way: case and punctuation."""
    return re.sub(r"[\W_]", "", name).lower()


def _paths(key: str, value: str) -> Iterator[str]:
    """Yield the path of each value in a map, such as `server.replicas`."""
    try:
        node = json.loads(value)
    except (ValueError, RecursionError):
        return
    nodes: list[tuple[str, Any]] = [(key, node)]
    while nodes:
        path, node = nodes.pop()
        if isinstance(node, dict):
            nodes += [(f"{path}.{name}", each) for name, each in cast("Mapping[str, Any]", node).items()]
        elif path != key:
            yield path
