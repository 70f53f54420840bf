"""Recognize the values that need no setting: they are empty, switched off, or the default of a chart in some version.

addons/helm_values.py links the charts' own files.
"""

import re
from typing import Any

from consul_cluster.cli.convert.trees import Keys, Tree, at, flag_at, leaves, list_at, map_at, text_at
from consul_cluster.cli.convert.yaml_text import parsed

UNSET: tuple[object, ...] = (None, "", "-", [], {})
"""What the charts write for no value."""

# Only values that would otherwise get a to do. A line has PATH=VALUE as a regular expression; "." is a dot.
_DEFAULTS = re.compile(
    "|".join(
        r"""
        global.(datacenter=dc1|domain=consul|logLevel=info|logJSON=false|generateManifestsStorage=1Gi)
        global.metrics.(agentMetricsRetentionTime=1m|enableGatewayMetrics=true|datadog.namespace=default)
        (global|server).enterpriseLicense.enableLicenseAutoload=true
        server.(ports.serflan.port=8301|limits.requestLimits.(mode=disabled|(read|write)Rate=-1))
        client.nodeMeta.(host-ip=\$\{HOST_IP\}|pod-name=\$\{HOSTNAME\})
        (ui.)?service.(type=ClusterIP|externalTrafficPolicy=Cluster|sessionAffinity=None)
        ui.(metrics.(provider=prometheus|baseURL=http://prometheus-server)|ingress.pathType=Prefix)
        dns.type=ClusterIP
        connectInject.(aclBindingRuleSelector=serviceaccount.name!=default|sidecarProxy.concurrency=2)
        connectInject.centralConfig.(enabled=true|proxyDefaults=\{\})
        connectInject.metrics.default(MergedMetricsPort=20100|PrometheusScrape(Port=20200|Path=/metrics))
        (connectInject.)?apiGateway.managedGatewayClass.(enabled=true|deployment.(default|min|max)Instances=1)
        connectInject.apiGateway.managedGatewayClass.(mapPrivilegedContainerPorts=0|openshiftSCCName=restricted-v2)
        connectInject.apiGateway.managedGatewayClass.resources.(requests|limits).(cpu=100m|memory=100Mi)
        syncCatalog.(consulNodeName=k8s-sync|nodePortSyncType=ExternalFirst|syncClusterIPServices=true)
        syncCatalog.consulNamespaces.(consulDestinationNamespace=default|mirroringK8S=true)
        datacenterName=dc1|domain=consul|raftMultiplier=1|image.registry=docker.io
        containerPorts.(dns=8600|http=8500|rpc=8400|rpcServer=8300|serfLAN=8301|serfWAN=8302)
        service.(consulDnsPort=8600|rpcPort=8400|serflanPort=8301|serverPort=8300)
        persistence.accessModes.0=ReadWriteOnce|ingress.(path=/|pathType=ImplementationSpecific)
        """.replace(".", r"\.").split()
    )
)

# The namespaces of platforms, which the chart's own selector leaves out.
_PLATFORM_NAMESPACES = {"kube-system", "local-path-storage", "openebs", "gmp-system", "gke-managed-cim"}

# Groups that are off without `enabled: true`.
_OPT_IN = """
    global.secretsBackend.vault global.federation global.peering global.adminPartitions global.metrics
    global.metrics.datadog server.exposeService server.auditLogs server.snapshotAgent client.snapshotAgent
    externalServers meshGateway ingressGateways terminatingGateways telemetryCollector connectInject.cni dns.proxy
    ui.ingress ingress metrics syncCatalog apiGateway
""".split()  # noqa: SIM905

# Here, `enabled: false` does not switch off the other keys.
_NO_SWITCH = ("", "global", "global.tls", "ui", "persistence")


def is_default(keys: Keys, value: Any) -> bool:
    """Return whether a value is a chart's default."""
    if keys == ("connectInject", "namespaceSelector"):
        return _excludes_only_platforms(parsed(value))
    found = leaves(value, keys, in_lists=True)
    return all(_DEFAULTS.fullmatch(f"{'.'.join(path)}={text_at(leaf)}") for path, leaf in found)


def _excludes_only_platforms(selector: Any) -> bool:
    rules = list_at(selector, "matchExpressions")
    for rule in rules:
        test, names = (at(rule, "key"), at(rule, "operator")), {*map(text_at, list_at(rule, "values"))}
        by_name = test == ("kubernetes.io/metadata.name", "NotIn") and names <= _PLATFORM_NAMESPACES
        if not by_name and test != ("openshift.io/cluster-monitoring", "DoesNotExist"):
            return False
    return bool(rules) and not at(selector, "matchLabels")


def is_off(values: Tree, keys: Keys) -> bool:
    """Return whether the chart ignores a group of values, because of its own switch or that of another group."""
    path, own = ".".join(keys), map_at(values, *keys)
    if path in ("ui.service", "ui.ingress", "ui.metrics") and not is_enabled(values, "ui"):
        return True
    if path in ("ui.metrics", "connectInject.metrics"):
        switch = "enabled" if path == "ui.metrics" else "defaultEnabled"
        return not flag_at(own, switch, default=flag_at(values, "global", "metrics", "enabled"))
    if path.endswith(".enterpriseLicense"):
        return bool(own) and not at(own, "secretName")
    if path in ("global.tls.caCert", "global.tls.caKey", "server.serverCert"):
        return not flag_at(values, "global", "tls", "enabled", default=True)
    return bool(own) and path not in _NO_SWITCH and not flag_at(own, "enabled", default=path not in _OPT_IN)


def is_enabled(values: Tree, section: str) -> bool:
    """Return whether the chart runs a part such as `server` or `ui`, whose default is `global.enabled`."""
    return flag_at(values, section, "enabled", default=flag_at(values, "global", "enabled", default=True))


def is_whole_chart(values: Tree) -> bool:
    """Return whether values are a copy of a chart's own values.yaml. Its version decides the default image."""
    of_hashicorp = {"global", "server", "client", "dns", "ui", "syncCatalog", "connectInject"}
    of_bitnami = {"image", "clusterDomain", "datacenterName", "raftMultiplier", "livenessProbe", "updateStrategy"}
    return (values.keys() >= of_hashicorp and bool(at(values, "global", "imageK8S"))) or values.keys() >= of_bitnami
