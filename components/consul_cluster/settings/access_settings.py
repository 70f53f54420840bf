"""The settings of ACLs and of the pods that may call Consul: their namespaces, tokens and logins. Pure."""

import re
from collections.abc import Iterator
from functools import partial
from typing import Annotated

from pydantic import AfterValidator

from consul_cluster.settings.kubernetes_syntax import LABEL, LABEL_ALLOWED
from consul_cluster.settings.setting import IN_PLACE, Change, Setting, guarded
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.value_types import Label, Word, at_most, distinct, matching, only
from consul_cluster.settings.written_forms import UUID


def _is_foreign_service(text: str) -> bool:
    """Return whether a service is not the one that the servers register."""
    return text.partition("/")[0] != "consul"


# They are one environment variable of a Job, with at most 128 KiB.
_MOST_LOGINS = 1000

_NOT_CONSUL = "a service other than consul"

ServiceToken = Annotated[
    Word,
    matching(f"{LABEL}(/[0-9]+)?", f"{LABEL_ALLOWED}; or with a number, as in web/2"),
    only(_is_foreign_service, _NOT_CONSUL),
    only(lambda text: not re.match(UUID, text), "the name of a service, not its token"),
]
ServiceLogin = Annotated[
    Word,
    matching(f"{LABEL}/{LABEL}", f"NAMESPACE/SERVICEACCOUNT, each of {LABEL_ALLOWED}"),
    only(lambda text: _is_foreign_service(text.partition("/")[2]), _NOT_CONSUL),
]


class AccessSettings(Topic):
    """The settings of ACLs and of the pods that may call Consul."""

    acl_enabled: Annotated[
        bool,
        Setting(
            purpose="Whether Consul's ACLs deny what no token allows",
            allowed="true or false; in production true",
            change=guarded("to `true`: rolling update; to `false`: refused", restarts_servers=True),
        ),
    ] = True
    client_namespaces: Annotated[
        tuple[Label, ...],
        Setting(
            purpose="The namespaces whose pods may call the clients and query Consul's DNS",
            allowed="a list of namespace names",
            change=IN_PLACE,
        ),
    ] = ()
    service_tokens: Annotated[
        tuple[ServiceToken, ...],
        distinct(),
        Setting(
            purpose="The services of other projects: each gets a token that may register it. If a service has several "
            "entries, such as `web/2` and `web`, the output has the token of the first one",
            allowed="a list of service names (lower-case letters, digits and -, at most 63; not consul), optionally "
            "with a number, such as web/2, for another token; no entry twice; empty if aclEnabled is false",
            change=Change("in place, restarts no pod; removing an entry revokes its token"),
        ),
    ] = ()
    service_logins: Annotated[
        tuple[ServiceLogin, ...],
        AfterValidator(partial(at_most, _MOST_LOGINS)),
        distinct(),
        Setting(
            purpose="The Kubernetes ServiceAccounts of other projects whose pods may log in to Consul. They get a "
            "token that may register the service with the name of the ServiceAccount",
            allowed="a list of NAMESPACE/SERVICEACCOUNT, such as shop/web: a namespace in clientNamespaces, and a name "
            "of lower-case letters, digits and -, at most 63, other than consul; no entry twice; empty if aclEnabled "
            "is false",
            change=Change("in place, restarts no pod; removing an entry revokes the tokens that its pods have"),
        ),
    ] = ()
    register_pods: Annotated[
        bool,
        Setting(
            purpose="Whether pods in `clientNamespaces` with the annotation `consul-cluster/port` become instances of "
            "the service with the name of their ServiceAccount. Needs Kubernetes 1.36",
            allowed="true or false; true only with clientNamespaces and a client",
            change=Change("in place, for pods that are created afterwards; `false` revokes the tokens that pods have"),
        ),
    ] = False

    @property
    def login_namespaces(self) -> tuple[str, ...]:
        """Return the namespaces whose ServiceAccounts may log in without an entry in `service_logins`."""
        return self.client_namespaces if self.register_pods and self.acl_enabled else ()

    @property
    def has_logins(self) -> bool:
        """Return whether any pod may log in."""
        return bool(self.service_logins or self.login_namespaces)

    @property
    def login_services(self) -> list[str]:
        """Return the names of the ServiceAccounts in `service_logins`, sorted. Only the listed ones get these names."""
        return sorted({entry.partition("/")[2] for entry in self.service_logins})

    def _conflicts(self) -> Iterator[Conflict]:
        if self.register_pods and not self.client_namespaces:
            yield Conflict(["register_pods"], "add the namespaces of the pods to clientNamespaces")
        if self.production and not self.acl_enabled:
            yield Conflict(["acl_enabled"])
        for name in ("service_tokens", "service_logins"):
            if getattr(self, name) and not self.acl_enabled:
                yield Conflict([name], "aclEnabled is false, so Consul has no tokens: remove one of the settings")
        callers = {*self.client_namespaces}
        for index, login in enumerate(self.service_logins):
            if self.acl_enabled and (namespace := login.partition("/")[0]) not in callers:
                yield Conflict(["service_logins"], f"add {namespace} to clientNamespaces", f"[{index}]", login)
                return
