"""The settings of the service mesh: where pods may join it, and their Envoy. Pure."""

from collections.abc import Iterator
from itertools import islice
from typing import Annotated, Literal

from pydantic import Field

from consul_cluster.addons.catalog.settings import CatalogSettings
from consul_cluster.addons.mesh.envoy_versions import is_too_old, oldest_envoy
from consul_cluster.addons.official_chart.settings import ChartSettings
from consul_cluster.basics.consul_versions import dotted
from consul_cluster.basics.image_references import tag_version
from consul_cluster.settings import Problem
from consul_cluster.settings.setting import IN_PLACE, ROLLING_UPDATE, Change, Setting, rolling
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import RESOURCES_ALLOWED, Image, Label, ResourceAmounts, Resources, distinct

DEFAULT_ENVOY_IMAGE = "envoyproxy/envoy:v1.39.6"
"""The newest patch release of the Envoy that the tests run: docs/reference/versions.md."""

# A ResourceQuota may demand each of the four.
DEFAULT_ENVOY_RESOURCES = Resources(
    requests=ResourceAmounts(cpu="50m", memory="48Mi"), limits=ResourceAmounts(cpu="1", memory="256Mi")
)

# Envoy should answer 503 before it runs out of memory: docs/how-to/addons/gateways.md, Size a gateway.
REQUESTS_PER_MIB = 10
LEAST_REQUESTS = 1024  # Envoy's default

REQUESTS_KEY = "circuit_breakers.local_app.default.max_requests"
"""Envoy's runtime key for the limit of open requests to the application."""

DEFAULT_RECONNECT_SECONDS = 1

# The first version of Consul that requires a token for the mesh's private keys.
_GUARDS_KEYS = (2, 1)

_NEW_PODS = Change("in place, for pods that are created afterwards")


class MeshSettings(ChartSettings, CatalogSettings):
    """The settings of the service mesh."""

    mesh_namespaces: Annotated[
        tuple[Label, ...],
        distinct(),
        Setting(
            purpose="The namespaces whose pods may join the service mesh by the annotation `consul-cluster/mesh`. Each "
            "is created if it is missing and `createNamespace` is true, and gets a NetworkPolicy that closes such pods "
            "except for their Envoy",
            allowed="a list of namespaces that are in clientNamespaces; no entry twice; needs aclEnabled, "
            "and registerPods or serviceLogins",
            change=rolling(
                "in place, for pods that are created afterwards; a rolling update for the first entry, and when the "
                "last is removed; removing an entry ends the traffic to its pods, and with "
                "`registerPods` Kubernetes refuses new pods with the annotation"
            ),
        ),
    ] = ()
    allow_open_mesh: Annotated[
        bool,
        Setting(
            purpose="Whether the mesh may run although the network plug-in ignores NetworkPolicies. Any pod can then "
            "bypass the intentions",
            allowed="true or false",
            change=IN_PLACE,
        ),
    ] = False
    connect_native_api: Annotated[
        Literal["auto", "closed", "open"],
        Setting(
            purpose="Whether agents serve `/v1/agent/connect/`, where Connect-native programs get their certificates. "
            "Before version 2.1, Consul gives the mesh's private keys to anybody there, so `auto` closes it for these "
            "versions, and for `outsideAgents`, whose version is unknown",
            allowed="auto, closed or open",
            change=ROLLING_UPDATE,
        ),
    ] = "auto"
    envoy_image: Annotated[
        Image,
        Setting(
            purpose="The image of the Envoy in the pods of the mesh",
            allowed="an image with `envoy` in its PATH, and with the tag of a version or with a digest; Envoy 1.34 or "
            "later, 1.35 for Consul 2.0, 1.37 for Consul 2.1",
            change=_NEW_PODS,
            built_locally=True,
        ),
    ] = DEFAULT_ENVOY_IMAGE
    envoy_resources: Annotated[
        Resources,
        Setting(
            purpose="Envoy's resource requests and limits, which replace the default as a whole. Envoy has a worker "
            "thread for each core of the limit, or two without one",
            allowed=RESOURCES_ALLOWED,
            change=_NEW_PODS,
        ),
    ] = DEFAULT_ENVOY_RESOURCES
    envoy_reconnect_seconds: Annotated[
        int,
        Field(ge=1, le=120),
        Setting(
            purpose="The time over which the Envoys of a lost or restarted server connect to the other servers. Set "
            "it to 2 for every 100 pods in the mesh. A deleted pod keeps serving for this time plus 6 s, but for at "
            "most half of its grace period",
            allowed="a whole number from 1 to 120",
            change=_NEW_PODS,
        ),
    ] = DEFAULT_RECONNECT_SECONDS

    @property
    def closes_connect_api(self) -> bool:
        """Return whether agents close the API for Connect-native programs."""
        return self.would_expose_keys if self.connect_native_api == "auto" else self.connect_native_api == "closed"

    @property
    def would_expose_keys(self) -> bool:
        """Return whether that API would give the keys of a mesh to callers that ACLs keep out.

        An unknown version counts as old, and so does that of an agent outside Kubernetes.
        """
        may_be_old = tag_version(self.image) < _GUARDS_KEYS or bool(self.outside_agents)
        return self.acl_enabled and may_be_old

    @property
    def callers_need_owners(self) -> bool:
        """Return whether pods of several namespaces could take a name that an intention trusts."""
        return bool(self.mesh_namespaces) and len({*self.login_namespaces}) > 1

    def doubtful(self) -> Iterator[Problem]:
        """Yield the values that may not be what somebody meant, also an Envoy that is too old."""
        yield from super().doubtful()
        if self.mesh_namespaces and is_too_old(self.envoy_image, self.image):
            reason = f"with this image of Consul, the mesh needs Envoy {dotted(oldest_envoy(self.image))} or later"
            yield self.problem("envoy_image", self.envoy_image)._replace(allowed="", reason=reason)

    def _conflicts(self) -> Iterator[Conflict]:
        yield from islice(self._unusable_namespaces(), 1)

    def _unusable_namespaces(self) -> Iterator[Conflict]:
        for index, namespace in enumerate(self.mesh_namespaces):
            if not self.acl_enabled:
                yield Conflict(
                    ["mesh_namespaces"], "without ACLs, any pod could be any service: set aclEnabled to true"
                )
            if namespace not in self.client_namespaces:
                yield Conflict(["mesh_namespaces"], f"add {namespace} to clientNamespaces", f"[{index}]", namespace)
            if not self.register_pods and not any(login.startswith(f"{namespace}/") for login in self.service_logins):
                reason = "its pods cannot log in: set registerPods to true, or add them to serviceLogins"
                yield Conflict(["mesh_namespaces"], reason, f"[{index}]", namespace)
