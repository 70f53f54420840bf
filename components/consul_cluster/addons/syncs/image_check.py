"""The Job that ends an update before any sync changes, if the image of the syncs cannot be pulled or used."""

import pulumi
from pulumi_kubernetes.batch.v1 import Job

from consul_cluster.addons.base import AddOnCluster
from consul_cluster.addons.syncs.settings import DEFAULT_SYNC_IMAGE
from consul_cluster.resources.jobs.script_job import create_check, script_container
from consul_cluster.resources.kubernetes.lint_waivers import waivers
from consul_cluster.settings import PROJECT

IMAGE_CHECK = "sync-image"
"""The Job's role."""

# `consul-cluster` reads the problems of Services with `cat`.
_CHECK = """\
import shutil, ssl, sys
if sys.version_info < (3, 11):
    sys.exit("The image has Python %d.%d; allowed: 3.11 or later" % sys.version_info[:2])
if not shutil.which("cat"):
    sys.exit("The image lacks the program cat")
"""

CHECK_COMMAND = ["python3", "-c", _CHECK]


def create_image_check(cluster: AddOnCluster, opts: pulumi.ResourceOptions) -> Job:
    """Create the Job. It runs again when the image changes."""
    settings, image = cluster.settings, cluster.settings.sync_image
    container = script_container(image, CHECK_COMMAND, {}, settings.client_resources)
    advice = (
        f"The syncs need {PROJECT}:syncImage = {image} to have Python 3.11 or later. No sync has changed. "
        f"If the nodes cannot pull it, mirror docker.io/library/{DEFAULT_SYNC_IMAGE} to a registry that they can "
        "reach, set syncImage to the copy, and run pulumi up"
    )
    return create_check(cluster.naming.of(IMAGE_CHECK), cluster, container, waivers(settings, image), opts, advice)
