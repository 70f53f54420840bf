"""Kubernetes accepts every value that the settings accept: the API server's dry run creates the stack's objects.

The objects also suit the next versions of Kubernetes.
"""

from collections.abc import Iterator
from ipaddress import ip_network
from typing import Any, NamedTuple, cast

import pytest
from hypothesis import assume, given
from hypothesis import settings as hypothesis_settings
from hypothesis import strategies as st

from consul_cluster.all_settings import Settings
from consul_cluster.settings import SettingsError
from tests.support.manifests import Manifest, previewed
from tests.support.settings import DEVELOPMENT, as_config
from tests.support.stack import Stack

# The number of values in one example.
_VALUES = 20


class Place(NamedTuple):
    """A place in a setting's value, and the values to try there."""

    key: str
    marked: Any
    """A value of the setting that has the marker at this place."""
    marker: Any
    """A value that the previewed objects have only at this place."""
    tried: st.SearchStrategy[Any]

    def accepts(self, value: Any) -> bool:
        """Return whether the settings accept a value at this place."""
        try:
            Settings.parse(as_config(MARKED | {self.key: replaced(self.marked, self.marker, value)}))
        except SettingsError:
            return False
        return True


def replaced(node: Any, marker: Any, value: Any) -> Any:
    """Return a JSON value in which another value stands at each place of the marker."""
    if type(node) is type(marker) and node == marker:
        return value
    if isinstance(node, dict):
        return {key: replaced(each, marker, value) for key, each in cast("Manifest", node).items()}
    return [replaced(each, marker, value) for each in cast("list[Any]", node)] if isinstance(node, list) else node


def _text(pattern: str) -> st.SearchStrategy[str]:
    return st.from_regex(pattern, fullmatch=True)


def _numbers(most: int) -> st.SearchStrategy[int]:
    return st.integers(0, most) | st.integers(-(2**40), 2**40)


_NAME = _text(r"[a-z0-9]([a-z0-9.-]{0,70}[a-z0-9])?")
_KEY = _text(r"([a-z0-9]([a-z0-9.-]{0,20})/)?[A-Za-z0-9]([A-Za-z0-9._-]{0,70}[A-Za-z0-9])?")
_LABEL_VALUE = _text(r"([A-Za-z0-9]([A-Za-z0-9._-]{0,70}[A-Za-z0-9])?)?")
_IMAGE = _text(r"([a-zA-Z0-9.-]{1,9}(:[0-9]{1,5})?/)?[a-z0-9._/-]{1,12}:[\w.-]{1,9}")
_PATH = _text(r"(/[A-Za-z0-9._-]{1,9}){1,4}")
_CPU = _text(r"[0-9]{1,5}(\.[0-9]{1,4})?[mk]?")
_SIZE = _text(r"[0-9]{1,8}(\.[0-9]{1,4})?([kMGTPE]i?|e[0-9])")
# Without the weekday 7, for which the program sends 0.
_SCHEDULE = _text(r"(\*|[0-5]?[0-9])(/[0-9]{1,2})? (\*|1?[0-9]-[12][0-9]) [*1-9] (\*|1?[0-9],[0-9]) [*0-6]")
_CIDR = st.tuples(st.ip_addresses(), st.integers(0, 32)).map(lambda pair: str(ip_network(pair, strict=False)))
_TOLERATION = st.fixed_dictionaries(
    {"operator": st.sampled_from(["Exists", "Equal"])},
    optional={
        "key": _KEY,
        "value": _LABEL_VALUE,
        "effect": st.sampled_from(["NoSchedule", "PreferNoSchedule", "NoExecute"]),
        "tolerationSeconds": _numbers(600),
    },
)

_TAINT = {"key": "marked", "operator": "Exists"}
PLACES = [
    Place("image", "marked.example/image:1", "marked.example/image:1", _IMAGE),
    Place("clientReplicas", 4321, 4321, _numbers(6000)),
    Place("clientMinReadySeconds", 3210, 3210, _numbers(4000)),
    # Without a percentage, the program sends a number.
    Place("clientMaxUnavailable", "77%", "77%", _text("[0-9]{1,3}%")),
    Place("storageSize", "123Gi", "123Gi", _SIZE),
    Place("serverResources", {"requests": {"cpu": "123m"}}, "123m", _CPU),
    Place("clientResources", {"limits": {"memory": "123Mi", "ephemeralStorage": "124Mi"}}, "123Mi", _SIZE),
    Place("clientResources", {"limits": {"memory": "123Mi", "ephemeralStorage": "124Mi"}}, "124Mi", _SIZE),
    Place("storageNodes", ["marked-node", "b", "c"], "marked-node", _NAME),
    Place("storagePath", "/marked/path", "/marked/path", _PATH),
    Place("nodeSelector", {"marked": "label"}, {"marked": "label"}, st.dictionaries(_KEY, _LABEL_VALUE, min_size=1)),
    Place("tolerations", [_TAINT], _TAINT, _TOLERATION),
    Place("priorityClass", "marked-class", "marked-class", _NAME),
    Place("ingressHost", "marked.example.com", "marked.example.com", _NAME),
    Place("ingressClass", "marked-ingress", "marked-ingress", _NAME),
    Place("ingressTlsSecret", "marked-secret", "marked-secret", _NAME),
    Place("ingressAnnotations", {"marked": "text"}, {"marked": "text"}, st.dictionaries(_KEY, st.text(), min_size=1)),
    Place("ingressNamespace", "marked-edge", "marked-edge", _NAME),
    Place("nodeAddresses", ["10.98.0.0/16"], "10.98.0.0/16", _CIDR),
    Place("serverAddresses", ["192.0.2.7", "192.0.2.8", "192.0.2.9"], "192.0.2.7", st.ip_addresses(v=4).map(str)),
    Place("clientNamespaces", ["marked-web"], "marked-web", _NAME),
    Place("monitoringNamespace", "marked-prometheus", "marked-prometheus", _NAME),
    Place("imagePullSecrets", ["marked-pull"], "marked-pull", _NAME),
    Place("extraMetadata", {"pods": {"labels": {"team": "marked-team"}}}, "marked-team", _LABEL_VALUE),
    Place("extraEnvironment", {"GREETING": "marked hello"}, "marked hello", st.text()),
    Place("extraVolumes", [{"mountPath": "/marked/mount", "secret": "a"}], "/marked/mount", _PATH),
    Place("sidecars", [{"name": "marked-sidecar", "image": "a:1"}], "marked-sidecar", _NAME),
    Place("snapshotSchedule", "1 2 3 4 5", "1 2 3 4 5", _SCHEDULE),
    Place("snapshotClaim", "marked-claim", "marked-claim", _NAME),
]
_OTHERS = {"ingressAwait": True, "monitoring": "annotations"}
MARKED: dict[str, Any] = DEVELOPMENT | _OTHERS | {place.key: place.marked for place in PLACES}


@pytest.fixture(scope="module")
def manifests(tmp_path_factory):
    """Return the stack's objects with all markers, in a namespace that exists. Secrets lack their data."""
    stack = Stack(tmp_path_factory.mktemp("stack"))
    stack.configure(MARKED)
    # As in `make preview`. The program then asks no cluster, and shows the lock too.
    stack.environment["PULUMI_OPTION_REFRESH"] = "false"
    objects = [manifest for manifest in previewed(stack) if manifest["kind"] not in ("Secret", "SecretPatch")]
    for manifest in objects:
        if "namespace" in manifest["metadata"]:
            manifest["metadata"]["namespace"] = "default"
    return objects


def _answer(kubernetes, manifest):
    return kubernetes.dry_run(manifest["metadata"].get("namespace"), manifest)


def test_nothing_is_deprecated(kubernetes, manifests):
    assert "ValidatingAdmissionPolicyBinding" in {manifest["kind"] for manifest in manifests}
    for manifest in manifests:
        answer = _answer(kubernetes, manifest)
        assert (answer.refusal, answer.warnings) == ("", ""), manifest["kind"]
    old = {"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "old"}}
    assert "deprecated in v1.33" in kubernetes.dry_run("default", old).warnings


def _tried(manifests: list[Manifest], place: Place, values: list[Any]) -> Iterator[Manifest]:
    """Yield an object of each kind that has the marker, once for each value, and with a name of its own."""
    by_kind = {each["kind"]: each for each in manifests if replaced(each, place.marker, None) != each}
    for manifest in by_kind.values():
        for number, value in enumerate(values):
            changed = replaced(manifest, place.marker, value)
            yield changed | {"metadata": changed["metadata"] | {"name": f"tried-{number}"}}


@pytest.mark.parametrize("place", PLACES, ids=lambda place: f"{place.key}-{place.marker}")
@hypothesis_settings(max_examples=2, deadline=None, derandomize=True, database=None)
@given(data=st.data())
def test_kubernetes_accepts_what_the_settings_accept(kubernetes, manifests, place, data):
    drawn = data.draw(st.lists(place.tried, min_size=_VALUES, max_size=_VALUES))
    values = [*filter(place.accepts, {repr(value): value for value in drawn}.values())]
    assume(values)
    objects = [*_tried(manifests, place, values)]
    assert objects
    assert {_answer(kubernetes, manifest).refusal for manifest in objects} == {""}
