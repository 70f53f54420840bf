"""Whether Vault can sign the mesh's certificates, and otherwise how long those of the proxies last."""

from collections.abc import Iterator, Sequence
from concurrent.futures import Executor
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from consul_cluster.addons.mesh.names import MESH_LABELS
from consul_cluster.addons.vault_ca import SCRIPTS
from consul_cluster.addons.vault_ca.vault_access import check_environment, provider_config
from consul_cluster.basics.identity import selector
from consul_cluster.cli.explain.facts import ask_envoy
from consul_cluster.cli.recorded_clusters import RecordedCluster
from consul_cluster.cli.server import Server, export_lines
from consul_cluster.cli.terminal import OperationError
from consul_cluster.resources.kubernetes.scripts import read_program, with_library

# Each takes a call of kubectl.
_MOST_PROXIES = 48

_CHECK = 'sh -c "$1" 2>&1 || true'


def vault_problems(server: Server, cluster: RecordedCluster, pool: Executor) -> Iterator[str]:
    """Yield what keeps Vault from signing, if it is the declared CA. `server` must know a leader."""
    try:
        yield from _problems(server, cluster, pool) if cluster.vault_ca.is_on else ()
    except OperationError as error:
        yield f"Vault, the CA of the mesh, could not be checked: {error}"


def _problems(server: Server, cluster: RecordedCluster, pool: Executor) -> Iterator[str]:
    live = server.call("connect/ca/configuration")["Config"]
    if live | provider_config(cluster.vault_ca) != live:
        yield (
            "The mesh does not use the CA that vaultCa names. Run pulumi up without allowDegraded: it says what Vault "
            f"lacks. If that update changes nothing, run pulumi up --target-replace '**Job::{cluster.naming.acl}'"
        )
        return
    if cause := _failed_check(server, cluster) or _failed_signing(server):
        namespaces = [*cluster.settings.get("meshNamespaces", ()), cluster.naming.namespace]
        yield (
            f"{cause.removesuffix('.')}. Until this is repaired, new pods may not be able to join the mesh. "
            f"{_lifetime(server, namespaces, pool)}: docs/how-to/addons/vault-ca.md, While Vault is down"
        )


def _failed_check(server: Server, cluster: RecordedCluster) -> str:
    """Return the first problem that check_vault.sh finds; or an empty string."""
    variables = check_environment(cluster.naming, cluster.vault_ca) | {"TIMEOUT": "0"}
    said = server.run(export_lines(variables) + _CHECK, read_program(SCRIPTS / "check_vault.sh"))
    return next((line for line in said.splitlines() if not line.endswith("after 0 s:")), "")


def _failed_signing(server: Server) -> str:
    """Return why the leader, with its own login, gets no certificate; or an empty string."""
    program = SCRIPTS.with_name("sign_once.sh").read_text("utf-8") + 'sign_once "$CONSUL_OWN_GRPC_URL"'
    said = server.run(_CHECK, with_library(program)).strip()
    remedy = "The leader's log has the cause. If this lasts for five minutes, delete the leader's pod"
    return said and f"Vault is ready, but the leader cannot sign a certificate ({said}). {remedy}"


def _lifetime(server: Server, namespaces: Sequence[str], pool: Executor) -> str:
    """Return a sentence about the certificate that expires first."""
    pods = []
    with suppress(OperationError):
        pods = [pod for name in namespaces for pod in server.objects("pods", "-n", name, selector(MESH_LABELS))]
    answers = [*filter(None, pool.map(partial(ask_envoy, server, path="certs"), pods[:_MOST_PROXIES]))]
    leaves = (leaf for answer in answers for each in answer["certificates"] for leaf in each["cert_chain"])
    ends = [datetime.fromisoformat(leaf["expiration_time"]) for leaf in leaves]
    if not ends:
        return "No proxy says how long its certificate lasts"
    hours = (min(ends) - datetime.now(UTC)).total_seconds() / 3600
    when = f"expires in {hours:.1f} h" if hours > 0 else "has expired"
    asked = f"{len(answers)} of {len(pods)} proxies have answered"
    return f"{asked}, and their first certificate {when}, at {min(ends):%F %H:%M} UTC"
