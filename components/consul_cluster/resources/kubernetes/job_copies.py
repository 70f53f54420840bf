"""Jobs that are like existing ones. Pure."""

from collections.abc import Mapping
from typing import Any

from consul_cluster.basics.kubectl import Object

# Kubernetes adds these labels to the pods of a Job, with or without a prefix, and refuses those of another Job.
_OF_ANOTHER_JOB = ("controller-uid", "job-name")

# Long enough to read why a copy has failed.
_KEPT_SECONDS = 60


def reusable_metadata(template: Mapping[str, Any]) -> dict[str, Any]:
    """Return the labels and annotations of a pod template that the pod of a new Job may have."""
    metadata = template["metadata"]
    labels = {key: value for key, value in metadata["labels"].items() if key.rpartition("/")[2] not in _OF_ANOTHER_JOB}
    return {"labels": labels, "annotations": metadata.get("annotations", {})}


def copy_of(job: Object) -> dict[str, Any]:
    """Return a Job that does the same as this one, and that Kubernetes deletes after its end."""
    spec = {key: value for key, value in job["spec"].items() if key != "selector"}
    template = {**spec["template"], "metadata": reusable_metadata(spec["template"])}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": f"{job['metadata']['name']}-", "labels": job["metadata"]["labels"]},
        "spec": {**spec, "template": template, "ttlSecondsAfterFinished": _KEPT_SECONDS},
    }
