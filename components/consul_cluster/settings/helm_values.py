"""The settings that do what values of consul-k8s' Helm chart do.

https://github.com/hashicorp/consul-k8s/blob/a507b1d1e3061996dbed00cde73bba2bf068379f/charts/consul/values.yaml
"""

CHART_SECTIONS = {
    *("global", "server", "externalServers", "client", "dns", "ui", "syncCatalog", "connectInject", "meshGateway"),
    *("ingressGateways", "terminatingGateways", "webhookCertManager", "prometheus", "telemetryCollector"),
    "tests",
}
"""The first parts of the chart's values."""

_OF_PODS = {
    "annotations": "extraMetadata",
    "extraContainers": "sidecars",
    "extraEnvironmentVars": "extraEnvironment",
    "extraLabels": "extraMetadata",
    "extraVolumes": "extraVolumes",
    "image": "image",
    "logLevel": "logLevel",
    "nodeSelector": "nodeSelector",
    "priorityClassName": "priorityClass",
    "serviceAccount.annotations": "extraMetadata",
    "tolerations": "tolerations",
}

HELM_VALUES = {
    "global.acls": "aclEnabled",
    "global.datacenter": "datacenter",
    "global.domain": "domain",
    "global.enterpriseLicense": "extraVolumes",
    "global.extraLabels": "extraMetadata",
    "global.gossipEncryption": "gossipKeys",
    "global.image": "image",
    "global.imagePullSecrets": "imagePullSecrets",
    "global.logJSON": "logJson",
    "global.logLevel": "logLevel",
    "global.metrics": "monitoring",
    "global.metrics.datadog": "metricsSinks",
    "global.openshift": "openshift",
    "global.recursors": "recursors",
    "global.tls": "caCertificates",
    "global.tls.caKey": "caPrivateKeys",
    "global.tls.serverAdditionalDNSSANs": "serverDnsNames",
    **{f"server.{value}": setting for value, setting in _OF_PODS.items()},
    "server.bootstrapExpect": "serverReplicas",
    "server.exposeService": "serverAddresses",
    "server.extraConfig": "serverConfig",
    "server.replicas": "serverReplicas",
    "server.resources": "serverResources",
    "server.service": "extraMetadata",
    "server.snapshotAgent": "snapshotSchedule",
    "server.storage": "storageSize",
    "server.storageClass": "storageClass",
    "server.topologySpreadConstraints": "zoneSpread",
    **{f"client.{value}": setting for value, setting in _OF_PODS.items()},
    "client.enabled": "clientReplicas",
    "client.extraConfig": "clientConfig",
    "client.resources": "clientResources",
    "client.updateStrategy": "clientMaxUnavailable",
    "syncCatalog": "registerServices",
    "connectInject.apiGateway": "apiGateways",
    "ingressGateways": "apiGateways",
    "meshGateway": "meshGatewayAddress",
    "terminatingGateways": "terminatingGateway",
    "ui.ingress": "ingressEnabled",
    "ui.ingress.annotations": "ingressAnnotations",
    "ui.ingress.hosts": "ingressHost",
    "ui.ingress.ingressClassName": "ingressClass",
    "ui.ingress.tls": "ingressTlsSecret",
    "ui.metrics": "uiMetricsUrl",
}
"""The setting for each value, or for each group of values."""
