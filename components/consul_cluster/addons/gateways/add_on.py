"""The gateways as an add-on."""

from collections.abc import Iterator, Sequence
from functools import partial

from consul_cluster.addons.base import AddOn, AddOnCluster
from consul_cluster.addons.gateways.gateway_access import gateway_connections, gateway_tokens
from consul_cluster.addons.gateways.gateway_entries import unusable_gateways
from consul_cluster.addons.gateways.gateway_pods import create_gateways
from consul_cluster.addons.gateways.gateway_services import service_specs
from consul_cluster.addons.gateways.gateway_warnings import gateway_warnings
from consul_cluster.addons.gateways.names import gateway_name
from consul_cluster.all_settings import Settings
from consul_cluster.basics.kubectl import Kubectl, KubectlError
from consul_cluster.basics.naming import Naming
from consul_cluster.changes.update import Update
from consul_cluster.contribution import Contribution, Inquiry, Question
from consul_cluster.phases import HealthyCore
from consul_cluster.settings import PROJECT


class Gateways(AddOn):
    """The API gateways, the terminating gateway and the mesh gateway. They come after the mesh, and wait for it."""

    def contribute(self, naming: Naming, settings: Settings, update: Update) -> Contribution:
        """Return the gateways' tokens and connections, and what may be wrong with their settings."""
        secrets = frozenset(name for gateway in settings.gateways for name in settings.secrets_of(gateway).values())
        question = Question("the gateways' Secrets", _missing_secrets, (naming.namespace, secrets))
        return Contribution(
            problems=[*unusable_gateways(settings, update.confirmed.image)],
            warnings=[*gateway_warnings(naming, settings)],
            inquiries=[Inquiry([question], partial(_warnings, settings))] if secrets else [],
            workloads=[gateway_name(naming, gateway) for gateway in settings.gateways],
            connections=[*gateway_connections(naming, settings)] if settings.gateways else [],
            services=[gateway_name(naming, gateway) for gateway in service_specs(settings)],
            tokens=[*gateway_tokens(settings)],
        )

    def create(self, cluster: AddOnCluster, core: HealthyCore) -> None:
        """Create the gateways' Services and Deployments."""
        create_gateways(cluster, core.acl, core.steps.next())


def _missing_secrets(namespace: str, wanted: frozenset[str], kubectl: Kubectl) -> tuple[str, ...]:
    found = kubectl.run("--namespace", namespace, "get", "secrets", *wanted, "--ignore-not-found", "--output=name")
    return tuple(name for name in sorted(wanted) if f"secret/{name}" not in found.split())


def _warnings(settings: Settings, answers: Sequence[Sequence[str] | KubectlError]) -> Iterator[str]:
    """Yield a warning for each missing Secret. It is not refused: it may come with the same update."""
    (missing,) = answers
    for secret in () if isinstance(missing, KubectlError) else missing:
        yield (
            f"{PROJECT}: a gateway needs the Secret {secret} in the namespace {settings.namespace}, and the update "
            "waits for it for at most 10 minutes. Create it, or correct tlsSecret or caSecret"
        )
