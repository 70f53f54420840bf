"""The DNS names in the agents' certificates. Pure."""

from consul_cluster.basics.naming import Naming
from consul_cluster.settings import MOST_SERVERS, CoreSettings


def server_dns_names(naming: Naming, settings: CoreSettings) -> list[str]:
    """Return the DNS names in the servers' certificate. They do not depend on the number of servers."""
    # With verify_server_hostname, agents accept a server only if its certificate has the first name.
    own = [f"server.{settings.datacenter}.{settings.domain}", "localhost"]
    services = [naming.host(service) for service in (naming.ui_service, *naming.server_pods(MOST_SERVERS))]
    names = own + _names(settings, naming.host(naming.name), *services)
    return [*names, *(name for name in settings.server_dns_names if name not in names)]


def client_dns_names(naming: Naming, settings: CoreSettings) -> list[str]:
    """Return the DNS names in the certificate of the clients' API."""
    return [*_names(settings, naming.host(naming.clients), naming.host(naming.client_api)), "localhost"]


def _names(settings: CoreSettings, headless: str, *others: str) -> list[str]:
    """Return the names of a headless Service, its pods and other Services, with and without the cluster domain."""
    names = [headless, f"*.{headless}", *others]
    return [*names, *(f"{name}.{settings.cluster_domain}" for name in names)]
