"""Warn of the gateways' Secrets that do not exist. They are not refused: they may come with the same update."""

from collections.abc import Iterator

from consul_cluster.changes.current_context import check_context, kubectl
from consul_cluster.identity import PROJECT
from consul_cluster.settings import Settings

_WAIT_SECONDS = 5


def missing_secret_warnings(settings: Settings) -> Iterator[str]:
    """Yield a warning for each Secret that kubectl does not find; none if it cannot ask."""
    wanted = {secret for gateway in settings.gateways for secret in settings.secrets_of(gateway).values()}
    if not wanted:
        return
    get = ("--namespace", settings.namespace, "get", "secrets", *wanted, "--ignore-not-found", "--output=name")
    try:
        check_context(_WAIT_SECONDS)
        found = kubectl(*get, seconds=_WAIT_SECONDS).split()
    except OSError:
        return
    for secret in sorted(name for name in wanted if f"secret/{name}" not in found):
        yield (
            f"{PROJECT}: a gateway needs the Secret {secret} in the namespace {settings.namespace}, and the update "
            "waits for it for at most 10 minutes. Create it, or correct tlsSecret or caSecret"
        )
