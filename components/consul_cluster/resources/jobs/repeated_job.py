"""Run a Job again although Pulumi sees no change in it."""

import asyncio
import json
import time
from typing import Any

from consul_cluster.basics.kubectl import Kubectl, Object, answer
from consul_cluster.resources.kubernetes.job_copies import copy_of

# Kubernetes ends the Job at its own deadline. This is for a Job controller that does not work.
_MARGIN_SECONDS = 60


async def run_again(kubectl: Kubectl, namespace: str, name: str) -> str:
    """Run a copy of a Job, and delete it. Return why it has failed; an empty string if it has succeeded."""
    original = await asyncio.to_thread(kubectl.get, namespace, "job", name)
    manifest = json.dumps(copy_of(original)).encode()
    created = await asyncio.to_thread(kubectl.json, "--namespace", namespace, "create", "--filename=-", stdin=manifest)
    copy, seconds = created["metadata"]["name"], original["spec"]["activeDeadlineSeconds"] + _MARGIN_SECONDS
    deadline = time.monotonic() + seconds
    try:
        while time.monotonic() < deadline:
            await asyncio.sleep(1)
            status = (await asyncio.to_thread(kubectl.get, namespace, "job", copy))["status"]
            if status.get("succeeded"):
                return ""
            if failed := [each for each in status.get("conditions", ()) if each["type"] == "Failed"]:
                pods = await asyncio.to_thread(kubectl.objects, namespace, "pods", f"--selector=job-name={copy}")
                return "\n".join(filter(None, map(_last_words, pods))) or failed[0]["message"]
        return f"The Job {copy} has not ended within {seconds} s"
    finally:
        # If this fails, Kubernetes deletes the Job when it has ended.
        await asyncio.to_thread(answer, kubectl.run, "--namespace", namespace, "delete", "job", copy, "--wait=false")


def _last_words(pod: Object) -> str:
    states: list[Any] = [each["state"] for each in pod["status"].get("containerStatuses", ())]
    return "".join(each.get("terminated", {}).get("message", "") for each in states).strip()
