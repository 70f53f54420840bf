"""The names, labels and ports of the mesh. Pure."""

from consul_cluster.settings import PROJECT

MESH_SYNC = "mesh-sync"
"""The role of the pods that keep the health of the mesh's instances."""

ENVOY = "consul-envoy"
"""The name of Envoy's container in a pod of the mesh."""

REDIRECT = "consul-redirect"
"""The name of the init container of a pod with a transparent proxy."""

OPEN_PORT_NAMES = [f"consul-open-{index}" for index in range(8)]
"""The names of the container ports that the mesh's NetworkPolicy opens to everybody."""

PORTS_LABEL = f"{PROJECT}/ports"
CLOSED, OPEN = "closed", "open"
"""The label that says whether a pod in the mesh has open ports, and its values."""

MESH_LABELS = {f"{PROJECT}/mesh": "true"}
"""The labels by which NetworkPolicies, the mesh sync and Prometheus find the pods of the mesh."""

MESH_PORT = 20000
"""The port at which Envoy takes the calls of other Envoys."""

STATUS_PORT = 20001
"""The port at which Envoy serves its metrics and the application's health."""

OUTBOUND_PORT = 15001
"""The port on the loopback at which a transparent proxy accepts the pod's calls. It is Consul's default."""

ENVOY_REFUSALS = "envoy_[a-z_]+_update_rejected"
"""The pattern of the metrics that count what an Envoy has refused, such as listeners, clusters and routes."""

ISOLATION = "isolation"
"""The role of the Job that proves that NetworkPolicies are enforced."""

TRACING = "tracing"
"""The role of the Job in which Envoy checks the tracing."""

XDS = "xds"
"""The role of the Service that leads Envoys to the servers that are ready."""

NODE_PREFIX = "mesh-"
"""The names of the nodes with the mesh's instances have the cluster's name, this, and a Kubernetes node's name."""

SIDECAR_GROUP = 20100
"""The group whose connections are not redirected. A user would not do: on OpenShift, all containers share one."""
