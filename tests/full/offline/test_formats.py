"""This checkout previews a stack of each format of the state, as its version has written it on a real cluster."""

import json

import pytest

from tests.full.offline.formats.recordings import restored
from tests.support.releases import FORMATS

# These have no data and no key of their own, and cannot change in place.
RENEWED_KINDS = {"Job", "CertRequest", "LocallySignedCert"}
# The provider replaces a ConfigMap whose data changes. These follow from the settings, and no pod mounts them.
RENEWED_CONFIG_MAPS = {"consul-alerts", "consul-dashboard", "consul-registration"}


def is_disposable(resource):
    """Return whether an update may replace or delete a resource."""
    kind, name = resource["type"].rpartition(":")[2], resource["urn"].rpartition("::")[2]
    if kind not in ("ConfigMap", "Secret"):
        return kind in RENEWED_KINDS
    # Pods change over to an object with a new generated name.
    generated = resource["inputs"]["metadata"].get("annotations", {}).get("pulumi.com/autonamed") == "true"
    # The data of consul-management changes only with the management token.
    return name in RENEWED_CONFIG_MAPS or (generated and name != "consul-management")


@pytest.mark.parametrize("number", FORMATS)
def test_an_update_keeps_the_volumes_keys_and_tokens(number, tmp_path):
    stack, values = restored(number, tmp_path)
    if number < 8 and "peers" in stack.settings:
        # The changelog's step: with several namespaces, an exported name needs an owner.
        stack.configure(stack.settings | {"serviceLogins": [*stack.settings["serviceLogins"], "apps/app"]})
    stack.environment["PULUMI_OPTION_REFRESH"] = "false"
    # The preview fails if a key or the seed of the tokens has another fingerprint than in the record.
    steps = json.loads(stack.pulumi("preview", "--json", "--show-sames").stdout)["steps"]

    ending = [step for step in steps if step["op"] not in ("same", "create", "update")]
    assert [(step["op"], step["urn"]) for step in ending if not is_disposable(step["oldState"])] == []

    (record,) = (step["newState"]["inputs"]["input"] for step in steps if step["urn"].endswith("Stash::consul"))
    # The recovery token is only in the servers' configuration, and has no accessor ID.
    accessors = {name for name in values if name.startswith("<accessor ")} - {"<accessor recovery>"}
    assert "<accessor management>" in accessors
    assert {name for name in accessors if values[name] not in record["accessors"]} == set()
    assert record["revokedAccessors"] == []
