"""The alerting rules of a cluster. Pure.

The rules use the metrics of Consul 1.22, and the labels `namespace` and `pod`, which both the Prometheus Operator and
the usual pod relabelling set.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from consul_cluster.addons.monitoring.alert_rule import HOUR_SECONDS, alert_rule, pod_matchers
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import DAEMON_SET
from consul_cluster.basics.naming import Naming
from consul_cluster.basics.quorum import tolerated_losses
from consul_cluster.resources.agents.memory import HIGH_NEED_PERCENT, NEED_METRICS
from consul_cluster.settings import quantity

# Servers issue client certificates for 72 h, and a client requests the next one after at most 65 h (Consul's
# agent/leafcert/generate.go). Consul updates the expiry metric once an hour.
_CLIENT_CERTIFICATE_HOURS = 6

# Consul's own CA signs the clients' certificates. It is valid for 10 years, and an operator must rotate it. Consul also
# logs a warning 28 days before it expires.
_MESH_CA_HOURS = 28 * 24

FULL_DISK_PERCENT = 80
"""The use of a server's disk from which on it needs attention. A server whose disk is full accepts no writes."""


def alert_rules(
    naming: Naming, settings: Settings, ca_expiry: str, others: Sequence[Mapping[str, Any]]
) -> dict[str, Any]:
    """Return the group of alerting rules for a cluster whose CA certificate expires at `ca_expiry`, in RFC 3339.

    `others` are the rules of other add-ons.
    https://prometheus.io/docs/prometheus/latest/configuration/alerting_rules/
    """
    alerts: list[Mapping[str, Any]] = [*_quorum_alerts(naming, settings), *_down_alerts(naming, settings)]
    alerts += _expiry_alerts(naming, settings, datetime.fromisoformat(ca_expiry))
    alerts += [_disk_alert(naming, settings), *_memory_alerts(naming, settings), *others]
    return {"name": f"{naming.name}-{naming.namespace}", "rules": alerts}


def _quorum_alerts(naming: Naming, settings: Settings) -> Iterator[dict[str, Any]]:
    servers, pods = settings.server_replicas, pod_matchers(naming, naming.name)
    state = f"`kubectl -n {naming.namespace} exec {naming.name}-0 -- consul operator autopilot state`"
    yield alert_rule(
        naming,
        "ConsulNoLeader",
        # Default to 0: a server that starts without a leader cannot resolve tokens, so its scrapes fail.
        f"(sum(consul_server_isLeader{{{pods}}}) or vector(0)) == 0",
        minutes=2,
        severity="critical",
        summary="no server says that it leads, so that nothing can be written",
        action=f"Bring back servers until a majority of the {servers} runs: look at `kubectl -n {naming.namespace} get "
        "pods -o wide`, their nodes and volumes. If most disks are lost permanently, run `consul-cluster recover`.",
        page="docs/manage/disaster-recovery",
    )
    if servers == 1:
        return
    # No metric lists the voters: only the leader reports consul_raft_peers, and it disappears 5 minutes after a change.
    # Compare autopilot's failure tolerance with that of the declared servers instead; a missing voter makes it smaller.
    # Use every server's metric: with the leader's alone, an election would restart the alert's `for` period.
    tolerance = f"min(consul_autopilot_failure_tolerance{{{pods}}})"
    yield alert_rule(
        naming,
        "ConsulServerNotVoting",
        f"{tolerance} < {tolerated_losses(servers)}",
        minutes=10,
        severity="warning",
        summary=f"fewer than {servers} healthy servers vote; {{{{ $value }}}} more may be lost",
        action=f"See who votes and who is healthy: {state}. Then look at that server's log and its node.",
        page="commands/operator/autopilot",
    )
    yield alert_rule(
        naming,
        "ConsulQuorumWithoutMargin",
        f"{tolerance} == 0",
        minutes=5,
        severity="critical",
        summary="the loss of one more server ends all writes",
        action=f"Drain no node and roll nothing out before the missing server votes again: {state}.",
        page="commands/operator/autopilot",
    )


def _down_alerts(naming: Naming, settings: Settings) -> Iterator[dict[str, Any]]:
    # The number of nodes is unknown here. The alerts of kube-prometheus watch every DaemonSet.
    roles = (("Server", naming.name, settings.server_replicas), ("Client", naming.clients, settings.stateful_clients))
    for role, pods, declared in roles:
        if declared:
            yield alert_rule(
                naming,
                f"Consul{role}Down",
                # Count pods: a missing pod has no series, and a pod that several jobs scrape has several.
                f"(count(count by (pod) (up{{{pod_matchers(naming, pods)}}} == 1)) or vector(0)) < {declared}",
                minutes=10,
                severity="warning",
                summary=f"{{{{ $value }}}} of {declared} {role.lower()}s answer Prometheus",
                action=f"Look at `kubectl -n {naming.namespace} get pods -o wide` and at the log of the one that is "
                "missing; if all run, at Prometheus' targets: the CA, the token, monitoringNamespace.",
                page="commands/members",
            )


def _expiry_alerts(naming: Naming, settings: Settings, ca_expiry: datetime) -> Iterator[dict[str, Any]]:
    servers, clients = pod_matchers(naming, naming.name), pod_matchers(naming, naming.clients)
    overdue = settings.certificate_renewal_hours * HOUR_SECONDS
    renew = "Run `pulumi up`, which renews the certificates of servers and clients. No agent restarts."
    renew_ca = "Run `pulumi up`, which renews it."
    if settings.issuer:
        renew = f"Find out why cert-manager has not renewed it: `kubectl -n {naming.namespace} describe certificates`."
    if str(settings.ca_keys[0]) in settings.ca_certificates:
        renew_ca = "Set caCertificates to a new certificate with the same key and subject, and run `pulumi up`."
        if settings.issuer:
            renew_ca += " Then run `consul-cluster rotate certificates STACK`."
    ends = "ends in {{ $value | humanizeDuration }}"
    for severity, seconds in (("warning", overdue), ("critical", overdue // 4)):
        yield alert_rule(
            naming,
            "ConsulCertificateExpiring",
            # cert-manager renews at the latest when `overdue` is left. With half of it left, the renewal has failed.
            f"consul_agent_tls_cert_expiry{{{servers}}} < {seconds // 2 if settings.issuer else seconds}",
            minutes=5,
            severity=severity,
            summary=f"the certificate of {{{{ $labels.pod }}}} {ends}",
            action=renew,
            page="docs/reference/agent/configuration-file/tls",
        )
        # No metric reports when the CA certificate expires.
        yield alert_rule(
            naming,
            "ConsulCAExpiring",
            f"vector({int(ca_expiry.timestamp())}) - time() < {seconds}",
            minutes=5,
            severity=severity,
            summary=f"the CA certificate {ends}",
            action=f"{renew_ca} Then run `pulumi up` in the projects that use the output caCertificate.",
            page="docs/reference/agent/configuration-file/tls",
        )
    if _has_clients(settings):
        yield alert_rule(
            naming,
            "ConsulClientCertificateNotRenewed",
            f"consul_agent_tls_cert_expiry{{{clients}}} < {_CLIENT_CERTIFICATE_HOURS * HOUR_SECONDS}",
            minutes=5,
            severity="warning",
            summary=f"the certificate that the servers gave {{{{ $labels.pod }}}} {ends}, and there is no new one",
            action=f"Look at `kubectl -n {naming.namespace} logs {{{{ $labels.pod }}}}`, then delete the pod.",
            page="docs/reference/agent/configuration-file/encryption",
        )
    yield alert_rule(
        naming,
        "ConsulMeshCAExpiring",
        f"min(consul_mesh_active_root_ca_expiry{{{servers}}}) < {_MESH_CA_HOURS * HOUR_SECONDS}",
        minutes=5,
        severity="warning",
        summary=f"the CA by which the servers sign the clients' certificates {ends}",
        action="Rotate it: `consul connect ca set-config` with another key type or length. With Vault as the CA, "
        "create a new root there, and change both paths in vaultCa.",
        page="commands/connect/ca",
    )


def _disk_alert(naming: Naming, settings: Settings) -> dict[str, Any]:
    # Metrics of the kubelets: https://kubernetes.io/docs/reference/instrumentation/metrics/
    claims = f'{{namespace="{naming.namespace}", persistentvolumeclaim=~"data-.*{naming.name}-[0-9]+"}}'
    free = f"kubelet_volume_stats_available_bytes{claims} / kubelet_volume_stats_capacity_bytes{claims}"
    enlarge = "Set a larger storageSize and run `pulumi up`."
    return alert_rule(
        naming,
        "ConsulDiskFillingUp",
        f"1 - {free} >= {FULL_DISK_PERCENT / 100}",
        minutes=5,
        severity="warning",
        summary="the disk of {{ $labels.persistentvolumeclaim }} is {{ $value | humanizePercentage }} full",
        action=f"Make room below {settings.storage_path} on the server's node." if settings.storage_nodes else enlarge,
        page="docs/reference/architecture/server",
    )


def _memory_alerts(naming: Naming, settings: Settings) -> Iterator[dict[str, Any]]:
    roles = (
        ("Server", naming.name, settings.server_resources, "Raise the limit in serverResources"),
        ("Client", naming.clients, settings.client_resources, "Add clients, or raise the limit in clientResources"),
    )
    for role, pods, resources, action in roles:
        if (limit := resources.limits.memory) and (role == "Server" or _has_clients(settings)):
            need = " + ".join(f"{metric}{{{pod_matchers(naming, pods)}}}" for metric in NEED_METRICS)
            yield alert_rule(
                naming,
                f"Consul{role}MemoryHigh",
                f"max by (pod) ({need}) / {int(quantity(limit))} >= {HIGH_NEED_PERCENT / 100}",
                minutes=10,
                severity="warning",
                summary="{{ $labels.pod }} needs {{ $value | humanizePercentage }} of its memory limit",
                action=f"{action}, and run `pulumi up`.",
                page="docs/reference/architecture/capacity",
            )


def _has_clients(settings: Settings) -> bool:
    return settings.client_replicas > 0 or settings.client_kind == DAEMON_SET
