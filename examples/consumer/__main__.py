"""An application whose pods are instances of the service `web`, in the Consul cluster of another stack."""

import pulumi
from pulumi_kubernetes.apps.v1 import Deployment
from pulumi_kubernetes.core.v1 import Namespace, ServiceAccount

# Replace it by your own. It answers with the pod's name, and is healthy while /tmp/health exists.
APPLICATION = "cd /tmp; hostname >index.html; touch health; trap exit TERM; busybox httpd -f -p 8080 & wait"

config = pulumi.Config()
consul = pulumi.StackReference(config.require("consulStack"))

namespace = Namespace("web", metadata={"name": config.require("namespace")}).metadata.name
# Its name is the name of the service.
account = ServiceAccount("web", metadata={"name": "web", "namespace": namespace})

labels = {"app.kubernetes.io/name": "web"}
Deployment(
    "web",
    metadata={"name": "web", "namespace": namespace},
    spec={
        "replicas": config.require_int("replicas"),
        # Time for Consul's first health check of a new pod, before an old one stops.
        "min_ready_seconds": 5,
        "selector": {"match_labels": labels},
        "template": {
            "metadata": {
                "labels": labels,
                "annotations": {"consul-cluster/port": "8080", "consul-cluster/check": "/health"},
            },
            "spec": {
                "service_account_name": account.metadata.name,
                "containers": [
                    {"name": "application", "image": config.require("image"), "command": ["sh", "-c", APPLICATION]}
                ],
            },
        },
    },
)

pulumi.export("host", pulumi.Output.concat("web.service.", consul.require_output("domain")))
pulumi.export("dnsAddress", consul.require_output("dnsAddress"))
