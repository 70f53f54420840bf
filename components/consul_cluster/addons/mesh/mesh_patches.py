"""The admission policy that adds the mesh's sidecars to a pod, and what its annotations ask for. Pure.

Its variables use those of ../catalog/annotation_rules.py. They run before the checks, so they must work with any value.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from consul_cluster.addons.catalog.admission import JOINS_MESH, SIDECAR_ADDITIONS, mutating_spec, sidecar_patches
from consul_cluster.addons.catalog.cel import Part, constant, matches, variable
from consul_cluster.addons.catalog.json_patches import extend, fitted, in_order, manifest, path_of
from consul_cluster.addons.catalog.mesh_rules import mesh_variables
from consul_cluster.addons.catalog.sidecar import Sidecar
from consul_cluster.addons.mesh.envoy import with_redirect
from consul_cluster.addons.mesh.names import CLOSED, MESH_LABELS, OPEN, OPEN_PORT_NAMES, PORTS_LABEL, SIDECAR_GROUP
from consul_cluster.addons.mesh.settings import LEAST_REQUESTS, REQUESTS_KEY, REQUESTS_PER_MIB
from consul_cluster.addons.syncs.program.annotations import PORT_NUMBER
from consul_cluster.resources.kubernetes.pod import FIRST_UNPRIVILEGED_PORT

_UPDATES = ("createLabels", "labelPorts")
"""The variables with patches for each pod in the mesh, also for one that has its sidecars already."""

_ADDITIONS = (
    "labelMesh",
    "annotateMetrics",
    "addHostAliases",
    "addSysctls",
    "addOpenPorts",
    "resetEnvoyResources",
    "setEnvoyResources",
    "setThreads",
    "limitRequests",
    "setSidecarGroup",
    "addRedirect",
)
"""The variables with patches that follow the sidecars. The redirect comes last, because it shifts their indexes."""

_ENVOY = "/spec/initContainers/1"


def mesh_spec(
    namespaces: Sequence[str], sidecar: Sidecar, annotations: dict[str, str], cluster_domain: str
) -> dict[str, Any]:
    """Return the spec of the policy that adds the mesh's sidecars before a pod's init containers, which may use them.

    A pod gets the `annotations` unless it has one of them.
    """
    variables = [
        *mesh_variables(cluster_domain),
        *sidecar_patches(sidecar, at_start=True),
        *_patches(sidecar, annotations, cluster_domain),
        in_order("updates", ["describe", *_UPDATES]),
        in_order("additions", [*SIDECAR_ADDITIONS, *_ADDITIONS]),
    ]
    return mutating_spec(namespaces, JOINS_MESH, variables)


def _patches(sidecar: Sidecar, annotations: dict[str, str], cluster_domain: str) -> Iterator[Part]:
    """Yield the variables of _UPDATES and _ADDITIONS, each after those that it uses."""
    yield from _metadata(annotations)
    yield from _usual_names(cluster_domain)
    yield from _open_ports()
    yield from _envoy_resources(manifest(sidecar.init_containers)[1])
    yield from _redirect(sidecar)


def _metadata(annotations: dict[str, str]) -> Iterator[Part]:
    """Yield the patches that set the mesh's label, and the `annotations` unless the pod has one of them."""
    yield variable("createLabels", "has(object.metadata.labels) ? [] : [{'/metadata/labels': {}}]")
    yield constant("labelMesh", [{path_of("labels", key): value} for key, value in MESH_LABELS.items()])
    yield constant("metricsAnnotations", annotations)
    yield variable(
        "annotateMetrics",
        """
        variables.metricsAnnotations.exists(key, key in variables.annotations) ? []
        : variables.metricsAnnotations.transformList(key, value,
          {'/metadata/annotations/' + key.replace('/', '~1'): value})
        """,
    )


def _usual_names(cluster_domain: str) -> Iterator[Part]:
    """Yield the patches that lead the names of upstreams to Envoy, also at ports below 1024."""
    yield variable(
        "hostSuffixes",
        f"""
        variables.namedUpstreams.map(item, size(item) > 2 ? item[1] : request.namespace).map(home,
          (home == request.namespace ? [''] : [])
          + ['', '.svc', '.svc.{cluster_domain}'].map(rest, '.' + home + rest))
        """,
    )
    yield variable(
        "hostAliases",
        """
        // Each upstream has a loopback address of its own, by its first position, as in annotations.jq.
        variables.upstreamNames.transformList(index, name, variables.upstreamNames.indexOf(name) == index, {
          'ip': dyn('127.0.1.' + string(index + 1)),
          'hostnames': dyn(variables.hostSuffixes[index].map(suffix, name + suffix))
        })
        """,
    )
    yield extend("addHostAliases", "spec.hostAliases", "hostAliases")
    yield constant("lowPortsSysctl", FIRST_UNPRIVILEGED_PORT)
    yield variable(
        "sysctls",
        """
        variables.namedUpstreams.exists(item, int(item[size(item) - 1]) < 1024)
        && !object.spec.?securityContext.sysctls.orValue([]).exists(each, each.name == variables.lowPortsSysctl.name)
          ? [variables.lowPortsSysctl] : []
        """,
    )
    yield extend("addSysctls", "spec.securityContext.sysctls", "sysctls")


def _open_ports() -> Iterator[Part]:
    """Yield the patches that name open ports as the NetworkPolicy allows, and label a pod by whether it has some."""
    yield constant("openPortNames", OPEN_PORT_NAMES)
    yield variable(
        "namedOpenPorts",
        f"""
        variables.openPortNumbers
          .filter(port, {matches("port", PORT_NUMBER)})
          .transformList(index, port, index < size(variables.openPortNames),
            {{'name': dyn(variables.openPortNames[index]), 'containerPort': dyn(int(port)), 'protocol': dyn('TCP')}})
        """,
    )
    # Not every network plug-in finds the ports of a sidecar, so the first container gets them.
    yield extend("addOpenPorts", "spec.containers[0].ports", "namedOpenPorts")
    yield variable(
        "hasOpenPorts",
        "size(variables.openPortItems) > 0 || variables.portNames.exists(name, name in variables.openPortNames)",
    )
    label = path_of("labels", PORTS_LABEL)
    yield variable("labelPorts", f"[{{'{label}': variables.hasOpenPorts ? '{OPEN}' : '{CLOSED}'}}]")


def _envoy_resources(envoy: Any) -> Iterator[Part]:
    """Yield the patches that set Envoy's resources, and what envoy.py derives from them."""
    yield constant("noResources", {"requests": {}, "limits": {}})
    yield constant("defaultResources", {"requests": {}, "limits": {}} | envoy["resources"])
    yield variable(
        "resetEnvoyResources",
        f"""
        size(variables.envoyAmounts) == 0 ? [] : [{{'{_ENVOY}/resources':
          has(object.spec.resources) ? variables.noResources : variables.defaultResources}}]
        """,
    )
    yield variable(
        "setEnvoyResources",
        f"variables.envoyAmounts.map(item, {{'{_ENVOY}/resources/' + item[0].replace('.', '/'): item[1]}})",
    )
    yield variable(
        "threads",
        """
        variables.envoyAmounts.map(item, item[0] == 'limits.cpu', quantity(item[1]).asApproximateFloat())
          .map(cores, cores == 0.0 ? 2 : int(cores + 0.9999))
        """,
    )
    yield constant("envoyCommand", envoy["command"])
    yield variable(
        "setThreads",
        f"""
        variables.threads.map(count, {{'{_ENVOY}/command': variables.envoyCommand.transformList(index, word,
          index == variables.envoyCommand.indexOf('--concurrency') + 1 ? string(count) : word)}})
        """,
    )
    yield variable(
        "mostRequests",
        f"""
        variables.envoyAmounts.map(item, item[0] == 'limits.memory', quantity(item[1]).asApproximateFloat())
          .map(memory, [{LEAST_REQUESTS}, int(memory / {2.0**20}) * {REQUESTS_PER_MIB}].max())
        """,
    )
    yield constant("runtimeLayer", "layered_runtime: {layers: [{name: pod, static_layer: {" + REQUESTS_KEY + ": %d}}]}")
    yield variable(
        "limitRequests",
        f"""
        variables.mostRequests.map(most,
          {{'{_ENVOY}/args': ['--config-yaml', variables.runtimeLayer.format([most])]}})
        """,
    )


def _redirect(sidecar: Sidecar) -> Iterator[Part]:
    """Yield the patches that do what `with_redirect` does."""
    yield variable(
        "setSidecarGroup",
        f"""
        variables.sidecars.transformList(index, each, variables.transparent,
          {{'/spec/initContainers/' + string(index) + '/securityContext/runAsGroup': {SIDECAR_GROUP}}})
        """,
    )
    yield constant("redirect", manifest(with_redirect(sidecar).init_containers[:1]))
    yield fitted("fittedRedirect", "redirect")
    yield variable(
        "addRedirect", "variables.transparent ? [{'/spec/initContainers/0': variables.fittedRedirect[0]}] : []"
    )
