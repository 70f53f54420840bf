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
    """The add-ons' names, or their traces in the state of an earlier format. With `unknown`, all count."""

    names: frozenset[str] = frozenset()
    unknown: bool = False

    def has(self, add_on: str, *traces: str) -> bool:
        """Return whether the cluster has used an add-on.

        Up to format 5, the record has no names. An add-on then shows in `traces`: the ACL Job's files, and its
        variables that have a value.
        """
        return self.unknown or not self.names.isdisjoint([add_on, *traces])


def used_add_ons(naming: Naming, record: Mapping[str, Any], state: State) -> UsedAddOns:
    """Return what the last `record` and the ACL Job in the state say about the add-ons.

    The Job knows more than the record after an update that has left the record out, and after an adoption.
    """
    job, files = (
        next(objects_in(state, kind, naming.acl, naming.namespace), dict[str, Any]())
        for kind in ("kubernetes:batch/v1:Job", "kubernetes:core/v1:ConfigMap")
    )
    pod = job.get("spec", {}).get("template", {}).get("spec", {})
    variables = {
        each["name"]: each.get("value", "")
        for container in pod.get("containers", ())
        for each in container.get("env", ())
    }
    if USED_ADD_ONS in record or USED_VARIABLE in variables:
        return UsedAddOns(frozenset([*record.get(USED_ADD_ONS, ()), *variables.get(USED_VARIABLE, "").split()]))
    mounted = [volume["configMap"]["name"] for volume in pod.get("volumes", ()) if "configMap" in volume]
    if files and files["metadata"]["name"] in mounted and job.get("status", {}).get("succeeded"):
        return UsedAddOns(frozenset([*files["data"], *(name for name, value in variables.items() if value)]))
    # The last update may have turned an add-on off, and ended before its Job had cleaned up.
    # A new cluster, or one without ACLs, has never had this Job.
    return UsedAddOns(unknown=bool(record.get("aclEnabled")))
