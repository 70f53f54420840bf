"""Correct what the stack's state says about ACL tokens with the ConfigMap of the last ACL Job. Pure."""

from collections.abc import Sequence

from consul_cluster.basics.identity import NAME_LABEL
from consul_cluster.basics.kubectl import Object
from consul_cluster.basics.naming import Naming
from consul_cluster.state.record import Accessors
from consul_cluster.update.live.findings import by_name


def known_accessors(naming: Naming, recorded: Accessors, objects: Sequence[Object]) -> Accessors:
    """Return the accessor IDs of earlier updates.

    A state from a backup lacks later revocations. An update that failed before its ACL Job has revoked nothing, so its
    rollback keeps the tokens. If Kubernetes no longer has the Job, the `recorded` IDs count.
    """
    jobs = [job for job in by_name(objects, "Job").values() if job["metadata"]["labels"].get(NAME_LABEL) == naming.acl]
    if not jobs:
        return recorded
    volumes = max(jobs, key=lambda job: job["metadata"]["creationTimestamp"])["spec"]["template"]["spec"]["volumes"]
    mounted = {volume["configMap"]["name"] for volume in volumes if "configMap" in volume}
    config_maps = (each for name, each in by_name(objects, "ConfigMap").items() if name in mounted)
    told = Accessors.in_files({key: text for each in config_maps for key, text in each.get("data", {}).items()})
    return Accessors(recorded.declared | told.declared, (recorded.revoked | told.revoked) - told.declared)
