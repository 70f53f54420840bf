"""Vault as the CA of the service mesh, as an add-on."""

import json
import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import pulumi
from pulumi_kubernetes.batch.v1 import Job
from pulumi_kubernetes.core.v1 import VolumeArgsDict

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.monitoring.alert_rule import HOUR_SECONDS, alert_rule
from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.addons.vault_ca.vault_access import check_environment, provider_config, trust
from consul_cluster.all_settings import Settings
from consul_cluster.basics.identity import ACCOUNT_DIR, SERVER
from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.phases import Foundation
from consul_cluster.resources.agents.additions import TEMPORARY_MOUNT
from consul_cluster.resources.consul.agent_config import GRPC_TLS_PORT, HTTPS_PORT, OWN_URL
from consul_cluster.resources.contribution import AclStep, Contribution, Inquiry, Question
from consul_cluster.resources.jobs.script_job import Script, create_job
from consul_cluster.resources.kubernetes.connections import ANYBODY, Connection, agent_pods, tcp, workload_pods
from consul_cluster.resources.kubernetes.pod import FILE_MODE
from consul_cluster.resources.kubernetes.scripts import shell
from consul_cluster.settings import Problem, port_of
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.state.update import Update
from consul_cluster.update.live.agent_shell import in_agent

_CHECK = "vault-check"
_CHECK_SECONDS = 30

# The key of the record with the root that is to sign: empty for the built-in CA, missing without the setting.
_ROOT = "vaultCaRoot"

# The key of the record with all ports that Vault has had. The old address signs until the CA has changed.
_PORTS = "vaultCaPorts"

# NetworkPolicies see the port of Vault's pods, not that of their Service.
_VAULT_PORT = 8200

# Consul renews a certificate of 72 h when 7.2 h are left, at the latest (agent/leafcert/generate.go).
_OVERDUE_HOURS = 7

# Consul reads a token only from the folder in which Kubernetes would mount it.
_ACCOUNT: VolumeArgsDict = {
    "name": "account",
    "projected": {"sources": [{"service_account_token": {"path": "token"}}], "default_mode": FILE_MODE},
}


class VaultAsCa(AddOn):
    """The servers' access to Vault, its check, and the step of the ACL Job that changes the CA."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return what Vault needs. Without the setting, make sure that the mesh has left Vault."""
        vault = settings.vault_ca
        if not vault.address:
            if _ROOT not in update.last.values or not update.healthy:
                return Contribution()
            question = Question("the CA of the mesh", _is_in_vault, (naming,))
            return Contribution(inquiries=[Inquiry([question], partial(_judge_removal, settings, update))])
        wanted = json.dumps(provider_config(vault) if vault.enabled else None)
        grpc_url = f"https://{naming.host(naming.name)}:{GRPC_TLS_PORT}"
        step = AclStep("vault_ca", SCRIPTS / "apply_ca.sh", {"VAULT": wanted, "GRPC_URL": grpc_url})
        ports = sorted({_VAULT_PORT, port_of(vault.address), *map(int, update.last.values.get(_PORTS, ()))})
        return Contribution(
            problems=[*_problems(naming, settings, update)],
            workloads=[naming.of(_CHECK)],
            warnings=[*_warnings(settings, update)],
            connections=[*_connections(naming, ports)],
            acl_steps=[] if settings.allow_degraded else [step],
            server_environment=trust(vault),
            server_volumes={ACCOUNT_DIR: _ACCOUNT},
            clients_use_own_certificate=True,
            alerts=[_expiry_alert(naming, settings)] if vault.enabled and settings.envoy_namespaces else [],
            record={_ROOT: _root(settings), _PORTS: ports},
        )

    def create_checks(self, cluster: AddOnCluster, base: Foundation, opts: pulumi.ResourceOptions) -> list[Job]:
        """Check Vault. With `allowDegraded`, Vault may be down because it stores its data in this Consul."""
        naming, vault = cluster.naming, cluster.settings.vault_ca
        if not vault.is_on or cluster.settings.allow_degraded:
            return []
        script = Script(
            shell(SCRIPTS / "check_vault.sh"),
            check_environment(naming, vault) | trust(vault),
            _CHECK_SECONDS,
            volumes=[_ACCOUNT, {"name": TEMPORARY_MOUNT["name"], "empty_dir": {}}],
            mounts=[{"name": _ACCOUNT["name"], "mount_path": ACCOUNT_DIR, "read_only": True}, TEMPORARY_MOUNT],
            account=naming.name,
        )
        return [create_job(naming.of(_CHECK), cluster, base.files, script, opts)]


def _root(settings: Settings) -> str:
    vault = settings.vault_ca
    return f"{vault.address}/{vault.root_pki_path}" if vault.enabled else ""


def _warnings(settings: Settings, update: Update) -> Iterator[str]:
    if settings.allow_degraded:
        yield "allowDegraded is true: the update does not check Vault, and does not change the CA of the mesh"
    elif settings.peers and update.healthy and update.last.values.get(_ROOT, "") != _root(settings):
        # The version of the peer counts, and is not known here: https://github.com/hashicorp/consul/pull/24163
        peers = ", ".join(settings.peers)
        yield (
            f"The CA of the mesh changes. After this update, restart the leader of each peer ({peers}) that runs a "
            "Consul before 2.1.1. Otherwise a peer that dials this cluster loses its connection at the next "
            "election here"
        )


def _problems(naming: Naming, settings: Settings, update: Update) -> Iterator[Problem]:
    address = settings.vault_ca.address
    if re.search(rf"//{naming.name}-[a-z0-9-]+-gateway\b", address):
        reason = "a gateway of this mesh cannot start without Vault: use an address outside the mesh"
    elif "vaultCa" in settings.secrets:
        reason = "it has no secret, and consul-cluster must read it from the state: set it without --secret"
    elif update.prepares and _ROOT not in update.last.values:
        # The ACL Job would run before the servers have their access to Vault.
        reason = "this update also changes tokens or the version of Consul: add vaultCa in an update of its own"
    else:
        return
    yield settings.problem("vault_ca", address, reason, ".address")


def _connections(naming: Naming, ports: Sequence[int]) -> Iterator[Connection]:
    servers, check = agent_pods(naming, SERVER), workload_pods(naming, naming.of(_CHECK))
    yield servers + check, ANYBODY, tcp(*ports)
    yield check, servers, tcp(HTTPS_PORT)
    yield workload_pods(naming, naming.acl), servers, tcp(GRPC_TLS_PORT)


def _is_in_vault(naming: Naming, kubectl: Kubectl) -> bool:
    script = f"api --fail --max-time 5 {OWN_URL}/v1/connect/ca/configuration | jq --exit-status --raw-output .Provider"
    return kubectl.run("--namespace", naming.namespace, *in_agent(f"service/{naming.ui_service}", script)) == "vault\n"


def _judge_removal(settings: Settings, update: Update, answers: Sequence[bool | KubectlError]) -> Iterator[Problem]:
    """Yield a problem if the servers would lose their access to a Vault that still signs."""
    (in_vault,) = answers
    if update.last.values[_ROOT] if isinstance(in_vault, KubectlError) else in_vault:
        reason = (
            "it is missing, but Vault is still the CA of the mesh. Put it back with enabled: false, and run pulumi up. "
            "Then remove it"
        )
        yield settings.problem("vault_ca", NOT_SHOWN, reason)


def _expiry_alert(naming: Naming, settings: Settings) -> dict[str, Any]:
    # Envoy has the same metric for CAs, and for the certificates that users give to gateways. From Consul 2.1 on, a
    # proxy's certificate has a name (agent/xds/secrets.go).
    names, namespaces = "unnamed_cert_.*|.*connect-leaf", "|".join(settings.envoy_namespaces)
    labels = f'envoy_tls_certificate=~"{names}", namespace=~"{namespaces}"'
    end = f"min(envoy_listener_ssl_certificate_expiration_unix_time_seconds{{{labels}}})"
    return alert_rule(
        naming,
        "ConsulProxyCertificateNotRenewed",
        f"{end} - time() < {_OVERDUE_HOURS * HOUR_SECONDS}",
        minutes=5,
        severity="critical",
        summary="Vault has not renewed the proxies' certificates; one expires in {{ $value | humanizeDuration }}",
        action="Run `consul-cluster status`, which says why. Unseal Vault, or repair the servers' role in it.",
        page="docs/secure-mesh/certificate/vault",
    )
