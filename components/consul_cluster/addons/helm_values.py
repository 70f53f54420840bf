"""What the values of HashiCorp's and Bitnami's Helm charts are here, for `consul-cluster convert` and for errors.

https://github.com/hashicorp/consul-k8s/blob/a507b1d1e3061996dbed00cde73bba2bf068379f/charts/consul/values.yaml
https://github.com/bitnami/charts/blob/0206454ddb24da9b519e95800a8dde06c0b07ebd/bitnami/consul/values.yaml
"""

from typing import NamedTuple

from consul_cluster.settings import PROJECT, Problem
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.unknown_keys import value_paths

CHART_SECTIONS = {
    *("global", "server", "externalServers", "client", "dns", "ui", "syncCatalog", "connectInject", "meshGateway"),
    *("ingressGateways", "terminatingGateways", "webhookCertManager", "prometheus", "telemetryCollector"),
    "tests",
}
"""The first parts of the values of HashiCorp's chart."""


class Counterpart(NamedTuple):
    """The setting for a value, or a place in it such as `extraMetadata.pods`. Without advice, the value is copied."""

    setting: str
    advice: str = ""
    needs_action: bool = True


def _of_agents(keys: str) -> str:
    return " ".join(f"{role}.{key}" for role in ("server", "client") for key in keys.split())


# Each setting, with the values that it takes. If they differ, the first one wins.
_COPIED = {
    "datacenter": "global.datacenter datacenterName",
    "domain": "global.domain domain",
    "clusterDomain": "clusterDomain",
    "image": "server.image global.image client.image image.tag",
    "imagePullSecrets": "global.imagePullSecrets image.pullSecrets",
    "serverReplicas": "server.replicas server.bootstrapExpect replicaCount replicas",
    "serverResources": "server.resources resources",
    "storageSize": "server.storage persistence.size",
    "storageClass": "server.storageClass global.storageClass persistence.storageClass global.defaultStorageClass",
    "clientResources": "client.resources",
    "envoyResources": "connectInject.sidecarProxy.resources",
    "serverDnsNames": "global.tls.serverAdditionalDNSSANs",
    "ingressHost": "ui.ingress.hosts ingress.hostname",
    "ingressClass": "ui.ingress.ingressClassName ingress.ingressClassName",
    "ingressAnnotations": "ui.ingress.annotations ingress.annotations",
    "ingressTlsSecret": "ui.ingress.tls ingress.existingSecret",
    "priorityClass": _of_agents("priorityClassName") + " priorityClassName",
    "nodeSelector": _of_agents("nodeSelector") + " nodeSelector",
    "tolerations": _of_agents("tolerations") + " tolerations",
    "openshift": "global.openshift.enabled",
    "extraMetadata.pods.labels": _of_agents("extraLabels") + " global.extraLabels podLabels commonLabels",
    "extraMetadata.pods.annotations": _of_agents("annotations") + " podAnnotations commonAnnotations",
    "extraMetadata.serviceAccounts.annotations": _of_agents("serviceAccount.annotations")
    + " serviceAccount.annotations",
    "serviceMetadata.consul.annotations": "server.service.annotations",
    "uiServiceType": "ui.service.type service.type",
    "serviceMetadata.consul-ui.annotations": "ui.service.annotations service.annotations",
    "uiMetricsUrl": "ui.metrics.baseURL",
    "extraEnvironment": _of_agents("extraEnvironmentVars") + " extraEnvVars",
    "sidecars": _of_agents("extraContainers") + " sidecars",
    "raftMultiplier": "raftMultiplier",
    "logLevel": "server.logLevel global.logLevel client.logLevel",
    "logJson": "global.logJSON",
    "recursors": "global.recursors",
    "serverConfig": "server.extraConfig localConfig configuration configmap",
    "clientConfig": "client.extraConfig",
}

# Values that need a decision: the setting, if there is one, and the reason with what to do.
_BY_HAND = {
    "global.secretsBackend": (
        "vaultCa",
        "the stack keeps its keys and tokens in Pulumi's state, not in Vault (docs/how-to/addons/vault-ca.md)",
    ),
    "global.federation": (
        "",
        "WAN federation is not supported: connect the datacenters as peers (docs/how-to/addons/peering.md)",
    ),
    "global.peering": ("peers", "the values do not name the peers: set peers (docs/how-to/addons/peering.md)"),
    "meshGateway": (
        "meshGatewayAddress",
        "a mesh gateway runs only for peers: set peers (docs/how-to/addons/peering.md)",
    ),
    "global.adminPartitions global.enableConsulNamespaces server.auditLogs": (
        "",
        "this feature of Consul Enterprise is not supported: use a stack for each tenant, or keep the chart",
    ),
    "global.enterpriseLicense server.enterpriseLicense": (
        "extraVolumes",
        "a licence is a secret: mount it with extraVolumes, and set CONSUL_LICENSE_PATH",
    ),
    "global.tls.caCert server.serverCert tlsEncryptionSecretName": (
        "caCertificates",
        "the stack creates a CA: to keep yours, set caCertificates (docs/how-to/own-ca.md)",
    ),
    "global.tls.caKey": (
        "caPrivateKeys",
        "the key is a secret: to keep your CA, set caPrivateKeys (docs/how-to/own-ca.md)",
    ),
    "global.acls.bootstrapToken": ("", "the stack creates its own token: use the output managementToken"),
    "global.metrics connectInject.metrics prometheus metrics": (
        "monitoring",
        "the stack must know your Prometheus: set monitoring and monitoringNamespace",
    ),
    "global.metrics.datadog": ("metricsSinks", "agents send metrics to a host and a port: set metricsSinks"),
    "ui.metrics": ("uiMetricsUrl", "the UI shows metrics only with Prometheus' full URL in uiMetricsUrl"),
    "ui.service service": (
        "uiServiceType",
        "the UI's Service has only a type, labels and annotations: see uiServiceType and serviceMetadata",
    ),
    "ui.ingress ingress": (
        "ingressEnabled",
        "the Ingress has one host with TLS, and the UI stays closed in production: see ingressHost",
    ),
    "externalServers client.join": (
        "",
        "the stack runs its own servers, and cannot join others: copy the data to them (docs/how-to/migration.md)",
    ),
    "server.exposeService server.exposeGossipAndRPCPorts": (
        "serverAddresses",
        "for agents outside Kubernetes, set serverAddresses (docs/how-to/platform.md). The chart also publishes gRPC, "
        "and with exposeService the HTTP API, which serverAddresses does not. For the API, set uiServiceType outside "
        "production. No setting publishes gRPC for dataplanes outside Kubernetes",
    ),
    "client.exposeGossipPorts": (
        "serverAddresses",
        "agents outside Kubernetes need fixed addresses: set serverAddresses (docs/how-to/platform.md)",
    ),
    "server.snapshotAgent client.snapshotAgent": (
        "snapshotSchedule",
        "a CronJob saves snapshots: set snapshotSchedule (docs/how-to/addons/snapshots.md)",
    ),
    "server.limits server.enableAgentDebug ui.dashboardURLTemplates existingConfigmap": (
        "serverConfig",
        "this is Consul's configuration: write it in serverConfig",
    ),
    "client.nodeMeta": ("clientConfig", "this is Consul's configuration: write it as node_meta in clientConfig"),
    "connectInject.centralConfig": ("configEntries", "these are rules: write a proxy-defaults in configEntries"),
    _of_agents("extraVolumes") + " extraVolumes extraVolumeMounts": (
        "extraVolumes",
        "volumes need a path outside /consul, and are not loaded as configuration: set extraVolumes",
    ),
    "client.updateStrategy": ("clientMaxUnavailable", "clients restart one by one: set clientMaxUnavailable for more"),
    "dns": (
        "clusterDns",
        "pods resolve Consul's names through Kubernetes' DNS: set clusterDns (docs/how-to/addons/dns.md)",
    ),
    "syncCatalog": (
        "registerServices",
        "annotated Services are synced, and only to Consul: see docs/how-to/addons/services.md",
    ),
    "ingressGateways": (
        "apiGateways",
        "API gateways replace ingress gateways: pass the IngressGateway objects too, so that the command names the "
        "intentions to keep, and write their listeners in apiGateways (docs/how-to/addons/gateways.md)",
    ),
    "connectInject.apiGateway.managedGatewayClass apiGateway.managedGatewayClass": (
        "gatewayPods",
        "a gateway's pods are set in gatewayPods, and its Service in apiGateways (docs/how-to/addons/gateways.md)",
    ),
    "terminatingGateways": ("terminatingGateway", "the gateway needs its services: list them in terminatingGateway"),
    "image global.imageRegistry": (
        "image",
        "Bitnami's image is not supported: set image to your registry's copy of hashicorp/consul",
    ),
    "connectInject.namespaceSelector": (
        "meshNamespaces",
        "the selector is not applied: convert only the manifests of the namespaces that it selects",
    ),
    "connectInject.cni": (
        "",
        "there is no CNI plug-in: allow NET_ADMIN, or list the upstreams (docs/how-to/addons/upstreams.md)",
    ),
    "connectInject.aclBindingRuleSelector": ("serviceLogins", "any account may log in: reserve names in serviceLogins"),
    "connectInject.envoyExtraArgs connectInject.sidecarProxy.concurrency": (
        "",
        "Envoy's options are fixed: for more threads, raise the CPU limit in envoyResources",
    ),
}

# Values whose work the stack does without a setting.
_NEEDLESS = {
    "global.acls global.bootstrapACLs": (
        "aclEnabled",
        "ACLs are on, so callers of Consul's API need a token (docs/how-to/access.md)",
    ),
    "global.tls": (
        "caCertificates",
        "TLS is always on, so callers of Consul's API need HTTPS at port 8501, and the output caCertificate",
    ),
    "dns.enabled dns.enableRedirection": (
        "clusterDns",
        "the stack always serves DNS; pods resolve Consul's names only with clusterDns (docs/how-to/addons/dns.md)",
    ),
    "ui.service.enabled ui.service.port service.enabled service.ports service.port service.uiPort": (
        "uiServiceType",
        "the UI is always at the Service consul-ui, with HTTPS at port 8501",
    ),
    "apiGateway": ("apiGateways", "the stack has a gateway for each Gateway that you convert with these values"),
    "syncCatalog.toK8S": ("registerServices", "Consul's services do not become Services: pods find them through DNS"),
    "image.repository": ("image", "the stack runs hashicorp/consul instead of Bitnami's image"),
    "global.imagePullPolicy image.pullPolicy": ("image", "images are pinned, so a node pulls each of them once"),
    "resourcesPreset": ("serverResources", "the stack has no presets: serverResources changes its default"),
    "global.gossipEncryption gossipKey": ("gossipKeys", "gossip is always encrypted, with a new key of the stack"),
    "global.name nameOverride fullnameOverride": ("", "the objects have fixed names (docs/reference/outputs.md)"),
    "enabled global.enabled server.enabled server.connect ui.enabled persistence.enabled client.grpc": (
        "",
        "the stack always runs servers, with volumes, the mesh's CA and the UI",
    ),
    "client.enabled": ("clientReplicas", "the stack runs three clients; clientReplicas and clientKind change that"),
    "connectInject.enabled connectInject.default connectInject.transparentProxy.defaultEnabled "
    "connectInject.k8sAllowNamespaces connectInject.k8sDenyNamespaces syncCatalog.enabled syncCatalog.default "
    "syncCatalog.toConsul syncCatalog.addK8SNamespaceSuffix syncCatalog.k8sAllowNamespaces "
    "syncCatalog.k8sDenyNamespaces connectInject.apiGateway.managedGatewayClass.serviceType "
    "apiGateway.managedGatewayClass.serviceType syncCatalog.syncClusterIPServices "
    "syncCatalog.syncLoadBalancerEndpoints": (
        "",
        "applied only to the manifests that you convert together with these values",
    ),
    "connectInject controller webhookCertManager tests global.imageK8S global.imageConsulDataplane global.imageEnvoy "
    "global.consulSidecarContainer global.lifecycleSidecarContainer global.consulAPITimeout global.crds global.argocd "
    "global.installK8sNetworkingCRDs global.openshift.crds connectInject.apiGateway.managedGatewayClass.resourceJob "
    "syncCatalog.resources syncCatalog.logLevel syncCatalog.image syncCatalog.aclSyncToken syncCatalog.affinity "
    "syncCatalog.annotations syncCatalog.cleanupNodeOnRemoval syncCatalog.consulWriteInterval syncCatalog.extraLabels "
    "syncCatalog.nodeSelector syncCatalog.priorityClassName syncCatalog.serviceAccount syncCatalog.tolerations": (
        "",
        "the stack has no webhook or controller, and has its own sidecars (docs/how-to/addons/mesh.md)",
    ),
    _of_agents("affinity topologySpreadConstraints") + " affinity podAntiAffinityPreset topologySpreadConstraints": (
        "zoneSpread",
        "the stack spreads the agents over nodes and zones; zoneSpread and nodeSelector change that",
    ),
    _of_agents("securityContext containerSecurityContext") + " server.disruptionBudget server.updatePartition pdb "
    "podSecurityContext containerSecurityContext livenessProbe readinessProbe updateStrategy podManagementPolicy "
    "networkPolicy volumePermissions securityContext startupProbe global.compatibility global.security "
    "global.podSecurityContext global.enablePodSecurityPolicies client.livenessProbe client.readinessProbe "
    "client.aclInit serviceAccount.create serviceAccount.automountServiceAccountToken automountServiceAccountToken": (
        "",
        "the stack secures, probes and restarts its pods itself",
    ),
}

CONFIG_SETTINGS = {
    "log_level": "logLevel",
    "log_json": "logJson",
    "datacenter": "datacenter",
    "domain": "domain",
    "recursors": "recursors",
    "performance.raft_multiplier": "raftMultiplier",
    "telemetry.dogstatsd_addr": "metricsSinks.dogstatsd",
    "telemetry.statsd_address": "metricsSinks.statsd",
    "telemetry.statsite_address": "metricsSinks.statsite",
    "ui_config.metrics_proxy.base_url": "uiMetricsUrl",
}
"""The keys of Consul's configuration, as in `server.extraConfig`, that have a setting of their own."""

HELM_VALUES = {
    **{path: Counterpart(setting) for setting, paths in _COPIED.items() for path in paths.split()},
    **{path: Counterpart(*row) for paths, row in _BY_HAND.items() for path in paths.split()},
    **{path: Counterpart(*row, needs_action=False) for paths, row in _NEEDLESS.items() for path in paths.split()},
}
"""The counterpart of each value, or of each group of values."""

# The keys that get a to do, and have no row of their own. For HashiCorp's chart, these are all in versions up to 2.0.
_WITHOUT_ROW = {
    "": "args command containerPorts customLivenessProbe customReadinessProbe customStartupProbe diagnosticMode "
    "extraDeploy extraEnvVarsCM extraEnvVarsSecret hostAliases initContainers kubeVersion lifecycleHooks "
    "nodeAffinityPreset podAffinityPreset runtimeClassName schedulerName terminationGracePeriodSeconds",
    "global.": "cloud dualStack experiments generateManifests generateManifestsStorage imageK8s trustedCAs "
    "generateManifestsStorageClassName openshift.isOcpGreaterthan4_18 openshift.upgradeTo419From418",
    "global.metrics.": "agentMetricsRetentionTime disableAgentHostName enableAgentMetrics enableGatewayMetrics "
    "enableHostMetrics enableTelemetryCollector enabled prefixFilter",
    "server.": "disableFsGroupSecurityContext persistentVolumeClaimRetentionPolicy ports",
    "client.": "dataDirectoryHostPath dnsPolicy hostNetwork",
    "dns.": "additionalSpec annotations clusterIP proxy type",
    "ui.": "ingress.enabled ingress.pathType metrics.enabled metrics.provider service.additionalSpec service.nodePort",
    "syncCatalog.": "consulNamespaces consulNodeName consulPrefix ingress k8sPrefix k8sSourceNamespace k8sTag metrics "
    "nodePortSyncType",
    "connectInject.apiGateway.managedGatewayClass.": "copyAnnotations deployment mapPrivilegedContainerPorts metrics "
    "nodeSelector openshiftSCCName resources scaling service.annotations serviceAccount tolerations",
}

CHART_PATHS = {*HELM_VALUES, *CHART_SECTIONS, *(up + key for up, keys in _WITHOUT_ROW.items() for key in keys.split())}
"""The values and groups that the charts are known to read."""

_UNKNOWN = Counterpart(
    "", "no setting corresponds to it: do without it, or look for another way in docs/reference/settings.md"
)


def counterpart(path: str) -> Counterpart:
    """Return the counterpart of a value such as `server.replicas`, or of the nearest group that it belongs to."""
    while path and path not in HELM_VALUES:
        path = path.rpartition(".")[0]
    return HELM_VALUES.get(path, _UNKNOWN)


def chart_value(key: str, value: str) -> Problem | None:
    """Return the problem with an unknown key if it is a value of HashiCorp's chart."""
    paths = value_paths(key, value)
    if any(path.partition(".")[0] in CHART_SECTIONS for path in paths):
        replaced = sorted({counterpart(path).setting.partition(".")[0] for path in paths} - {""})
        settings_for_it = ", ".join(f"{PROJECT}:{setting}" for setting in replaced) or "no setting for it"
        reason = f"it is a value of the Helm chart; there is {settings_for_it} (docs/how-to/convert.md)"
        return Problem(key, NOT_SHOWN, "", reason)
    return None
