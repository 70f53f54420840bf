"""The add-ons that may have left data in Consul: docs/adr/0056-a-plain-cluster-runs-no-add-on.md. Pure."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from consul_cluster.basics.naming import Naming
from consul_cluster.changes.stack_state import objects_in
from consul_cluster.engine.stack import State

USED_ADD_ONS = "usedAddOns"
"""The key of the record with their names."""

USED_VARIABLE = "USED_ADD_ONS"
"""The ACL Job's variable with their names. A restore runs the steps of the others."""


class UsedAddOns(NamedTuple):
    """The names in the last record, or the traces in the state of an earlier format. With `unknown`, all count."""

    names: frozenset[str] = frozenset()
    unknown: bool = False

    def has(self, add_on: str, *traces: str) -> bool:
        """Return whether the cluster has used an add-on.

        Up to format 5, the record has no names. An add-on then shows in `traces`: the ACL Job's files, and its
        variables that have a value.
        """
        return self.unknown or not self.names.isdisjoint([add_on, *traces])


def used_add_ons(naming: Naming, record: Mapping[str, Any], state: State) -> UsedAddOns:
    """Return what the last `record`, or else the ACL Job in the state, says about the add-ons."""
    if USED_ADD_ONS in record:
        return UsedAddOns(frozenset(record[USED_ADD_ONS]))
    files = next(objects_in(state, "kubernetes:core/v1:ConfigMap", naming.acl, naming.namespace), None)
    if files is None:
        return UsedAddOns()
    for job in objects_in(state, "kubernetes:batch/v1:Job", naming.acl, naming.namespace):
        pod = job["spec"]["template"]["spec"]
        mounted = [volume["configMap"]["name"] for volume in pod["volumes"] if "configMap" in volume]
        if job.get("status", {}).get("succeeded") and files["metadata"]["name"] in mounted:
            variables = (each["name"] for each in pod["containers"][0]["env"] if each.get("value"))
            return UsedAddOns(frozenset([*files["data"], *variables]))
    # The last update may have turned an add-on off, and ended before its Job had cleaned up.
    return UsedAddOns(unknown=True)
